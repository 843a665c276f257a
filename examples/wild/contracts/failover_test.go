package contracts

import (
	"errors"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/manager/failover"
)

// protected gives an adapter a client that differs from Process.Client only by failover.Protect.
func protected[T any](adapter func(contract.Process) (T, func() error, error)) func(contract.Process) (T, func() error, error) {
	return func(p contract.Process) (component T, stop func() error, err error) {
		config := clientv3.Config{
			Endpoints: p.Endpoints, Logger: p.Client.GetLogger(),
			DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
		}
		client, err := clientv3.New(failover.Protect(config))
		if err != nil {
			return component, nil, err
		}

		p.Client = client
		component, stopComponent, err := adapter(p)
		if stopComponent == nil {
			return component, client.Close, err
		}
		return component, func() error { return errors.Join(stopComponent(), client.Close()) }, err
	}
}

func TestProtectedEndpoints(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestCache(t, namingEntry, protected(namingEndpoints))
}

func TestProtectedElection(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestElection(t, protected(concurrencyElection), contract.Options{Known: "keys-deleted"})
}

func TestProtectedMutex(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestLock(t, protected(concurrencyMutex), contract.Options{Known: "handover keys-deleted"})
}
