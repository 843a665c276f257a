package contracts

import (
	"testing"

	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/logx"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

// go-zero keeps its clients in global variables.
var isolated = etcdtest.Options{Isolate: true}

func TestGoZeroSubscriber(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	logx.Disable()
	contract.TestCache(t, plainEntry, func(p contract.Process) (func() []string, func() error, error) {
		subscriber, err := discov.NewSubscriber(p.Endpoints, "/service")
		return subscriber.Values, noError(subscriber.Close), err
	}, contract.Options{Known: "stops start compaction long-outage bursts hung-leader", Chaos: isolated})
}

func TestGoZeroPublisher(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	logx.Disable()
	contract.TestRegistration(t, func(p contract.Process) (stop func() error, err error) {
		publisher := discov.NewPublisher(p.Endpoints, "/service", p.Addr)
		return noError(publisher.Stop), publisher.KeepAlive()
	}, contract.Options{Known: "stops no-leaks half-open hung-leader", Chaos: isolated})
}
