// Package loops has registrations that read closed channels very often.
package loops

import (
	"context"
	"errors"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/scenarios"
)

type renewals = <-chan *clientv3.LeaseKeepAliveResponse

func register(p contract.Process) (renewals, error) {
	ctx, cancel := context.WithTimeout(p.Context, 5*time.Second)
	defer cancel()
	lease, err := p.Client.Grant(ctx, int64(p.TTL.Seconds()))
	if err != nil {
		return nil, err
	}
	if _, err := p.Client.Put(ctx, "/services/"+p.Addr, p.Addr, clientv3.WithLease(lease.ID)); err != nil {
		return nil, err
	}
	return p.Client.KeepAlive(p.Context, lease.ID)
}

// registerOrExit leaves a lost lease to its supervisor.
func registerOrExit(p contract.Process) (stop func() error, err error) {
	renewed, err := register(p)
	if err != nil {
		return nil, err
	}
	go func() {
		for range renewed {
		}
		p.Fail(errors.New("the lease is lost"))
	}()
	return nil, nil
}

func testRegistration(t *testing.T, adapter func(contract.Process) (func() error, error)) {
	options := contract.Options{Client: harness.RecommendedSettings, Known: os.Getenv("KNOWN"), Waive: os.Getenv("WAIVE")}
	options.Chaos = etcdtest.Options{Isolate: os.Getenv("ISOLATE") != "", Runs: 3}
	contract.TestRegistration(t, adapter, options)
}

// After the loss of its lease, it spins until its next tick, and then registers again.
func TestUntilTick(t *testing.T) {
	testRegistration(t, func(p contract.Process) (func() error, error) {
		renewed, err := register(p)
		if err != nil {
			return nil, err
		}
		go func() {
			tick := time.Tick(7 * time.Second)
			for isAlive := true; p.Context.Err() == nil; {
				select {
				case _, isAlive = <-renewed:
				case <-tick:
					if isAlive {
						continue
					}
					if next, err := register(p); err == nil {
						renewed = next
					}
				}
			}
		}()
		return nil, nil
	})
}

// It spins only once its context has ended, which the promise expires does by killing it.
func TestAfterExit(t *testing.T) {
	testRegistration(t, func(p contract.Process) (func() error, error) {
		go func() {
			for {
				<-p.Context.Done()
			}
		}()
		return registerOrExit(p)
	})
}

var global sync.Mutex

// The first loop never releases its mutex, so only the survey has one.
func TestGlobalMutex(t *testing.T) {
	testRegistration(t, func(p contract.Process) (func() error, error) {
		closed := make(chan int)
		close(closed)
		if global.TryLock() {
			go func() {
				for {
					<-closed
				}
			}()
		}
		return registerOrExit(p)
	})
}

// It is sound: each of its loops ends.
func TestPolling(t *testing.T) {
	testRegistration(t, func(p contract.Process) (func() error, error) {
		ended, cancel := context.WithCancel(p.Context)
		cancel()
		began := time.Now()
		for range 500_000 {
			<-ended.Done()
			_ = ended.Err()
		}
		if time.Since(began) > 0 {
			panic("a finite loop has been paced")
		}
		return registerOrExit(p)
	})
}

// Outside package contract, a finite loop may take longer than the limit of a streak.
func TestLongLoopInChaos(t *testing.T) {
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		if _, err := etcd.Client().Get(t.Context(), "/services"); err != nil {
			t.Fatal(err)
		}

		closed := make(chan int)
		close(closed)
		began := time.Now()
		for until := processorTime() + 4*time.Second; processorTime() < until && time.Since(began) == 0; {
			<-closed
		}
		if time.Since(began) > 0 {
			t.Error("the loop has been paced")
		}
	}, etcdtest.Options{Members: 1, NoFaults: true})
}

func processorTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// spinsForEver never registers again.
func spinsForEver(p contract.Process) (stop func() error, err error) {
	renewed, err := register(p)
	if err != nil {
		return nil, err
	}
	go func() {
		for p.Context.Err() == nil {
			<-renewed
		}
	}()
	return nil, nil
}

func TestScenario(t *testing.T) {
	scenarios.Test(t, contract.NewRegistration("spins", spinsForEver), scenarios.Options{Scenarios: []string{"registration-lease-revoked"}})
}
