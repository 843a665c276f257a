package contracts

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/naming/endpoints"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

func namingEntry(name, addr string) (key, value string) {
	return plainEntry(name, fmt.Sprintf(`{"Addr": %q}`, addr))
}

func TestNamingEndpoints(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestCache(t, namingEntry, namingEndpoints, contract.Options{
		Client: harness.RecommendedSettings, Known: "isolated-member hung-leader",
	})
}

func namingEndpoints(p contract.Process) (values func() []string, stop func() error, err error) {
	manager, _ := endpoints.NewManager(p.Client, "/service") // it fails only for empty arguments
	changes, err := manager.NewWatchChannel(p.Context)
	if err != nil {
		return nil, nil, err
	}
	var view contract.View
	go func() {
		for updates := range changes {
			for _, u := range updates {
				view.Put(u.Key, u.Endpoint.Addr) // which is empty after a deletion
			}
		}
		p.Fail(errors.New("the channel is closed"))
	}()
	return view.Values, nil, nil
}

// newSession returns a session whose end makes the process exit.
func newSession(p contract.Process) (*concurrency.Session, error) {
	session, err := concurrency.NewSession(p.Client, concurrency.WithTTL(int(p.TTL.Seconds())))
	if err == nil {
		context.AfterFunc(session.Ctx(), func() { p.Fail(concurrency.ErrSessionExpired) })
	}
	return session, err
}

func TestConcurrencyElection(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestElection(t, concurrencyElection, contract.Options{
		Client: harness.RecommendedSettings, Known: "steps-down-late hung-leader keys-deleted",
	})
}

func concurrencyElection(p contract.Process) (leads func() bool, stop func() error, err error) {
	session, err := newSession(p)
	if err != nil {
		return nil, nil, err
	}
	var won atomic.Bool
	go func() {
		err := concurrency.NewElection(session, "/election").Campaign(session.Ctx(), p.Addr)
		won.Store(err == nil)
		p.Fail(err)
	}()
	return won.Load, session.Close, nil
}

func TestConcurrencyMutex(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestLock(t, concurrencyMutex, contract.Options{
		Client: harness.RecommendedSettings, Known: "handover steps-down-late hung-leader keys-deleted",
	})
}

func concurrencyMutex(p contract.Process) (lock contract.LockFunc, stop func() error, err error) {
	session, err := newSession(p)
	if err != nil {
		return nil, nil, err
	}
	mutex := concurrency.NewMutex(session, "/lock")
	return func(ctx context.Context) (unlock func() error, lost <-chan struct{}, err error) {
		return func() error { return mutex.Unlock(ctx) }, session.Done(), mutex.Lock(ctx)
	}, session.Close, nil
}
