package contracts

import (
	"testing"

	"github.com/go-kit/kit/sd"
	"github.com/go-kit/kit/sd/etcdv3"
	"github.com/go-kit/log"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

func TestGoKitInstancer(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestCache(t, plainEntry, goKitInstancer, contract.Options{Known: "stops compaction isolated-member hung-leader"})
}

func goKitInstancer(p contract.Process) (values func() []string, stop func() error, err error) {
	client, err := etcdv3.NewClient(p.Context, p.Endpoints, etcdv3.ClientOptions{})
	if err != nil {
		return nil, nil, err
	}
	instancer, _ := etcdv3.NewInstancer(client, "/service/", log.NewNopLogger()) // its errors come as events
	var view contract.View
	events := make(chan sd.Event)
	go func() {
		for event := range events {
			p.Fail(event.Err)
			view.Replace(event.Instances...)
		}
	}()
	instancer.Register(events)
	return view.Values, noError(instancer.Stop, func() { instancer.Deregister(events) }, func() { close(events) }), nil
}

func TestGoKitRegister(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestRegistration(t, goKitRegister, contract.Options{Known: "no-leaks lost-lease keys-deleted"})
}

func goKitRegister(p contract.Process) (stop func() error, err error) {
	client, err := etcdv3.NewClient(p.Context, p.Endpoints, etcdv3.ClientOptions{})
	if err != nil {
		return nil, err
	}
	service := etcdv3.Service{Key: "/service/" + p.Addr, Value: p.Addr}
	return func() error { return client.Deregister(service) }, client.Register(service)
}
