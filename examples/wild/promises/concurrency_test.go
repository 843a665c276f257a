package promises

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func newSession(t *testing.T, etcd *etcdtest.Cluster) *concurrency.Session {
	t.Helper()
	session, err := concurrency.NewSession(etcd.Client())
	require.NoError(t, err)
	return session
}

// resource fails the test if two callers use it at once.
type resource struct{ busy atomic.Bool }

func (r *resource) use(t *testing.T) {
	t.Helper()
	require.False(t, r.busy.Swap(true), "two callers hold the lock")
	time.Sleep(time.Second)
	r.busy.Store(false)
}

// retry repeats a failed call once, which is enough for a run with one fault.
func retry(call func() error) error {
	if call() == nil {
		return nil
	}
	return call()
}

// A caller whose Lock failed must not keep others out, at least once it has called Unlock.
func TestMutexIsFreeAfterFailedLock(t *testing.T) {
	if failsInChild(t, `1  A .*FAULT: response lost`, `Unlock: mutex: lock has already been released`, `caller B has not returned`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var shared resource
		newCaller := func() func() {
			mutex := concurrency.NewMutex(newSession(t, etcd), "/lock")
			return func() {
				if mutex.Lock(t.Context()) == nil {
					shared.use(t)
				}
				if err := retry(func() error { return mutex.Unlock(t.Context()) }); err != nil {
					t.Log("Unlock:", err)
				}
			}
		}
		etcd.Race(newCaller(), newCaller())
	})
}

// Each caller closes its session, which removes its key from the lock even if Lock has returned an error.
func TestMutexWithOwnSessionExcludes(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var shared resource
		newCaller := func() func() error {
			session := newSession(t, etcd)
			return func() error {
				defer session.Close()
				if err := concurrency.NewMutex(session, "/lock").Lock(t.Context()); err != nil {
					return err
				}
				shared.use(t)
				return nil
			}
		}
		require.Positive(t, race(t, etcd, newCaller(), newCaller()))
	})
}

// etcd's documentation promises: "Resign lets a leader start a new election."
func TestResignEndsLeadership(t *testing.T) {
	if failsInChild(t, `1  A .*FAULT: refused`, `Resign returned nil, but the caller still leads`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		election := concurrency.NewElection(newSession(t, etcd), "/election")
		require.NoError(t, election.Campaign(t.Context(), "A"))

		etcd.Race(func() {
			require.NoError(t, retry(func() error { return election.Resign(t.Context()) }))
		})

		_, err := election.Leader(t.Context())
		require.ErrorIs(t, err, concurrency.ErrElectionNoLeader, "Resign returned nil, but the caller still leads")
	})
}

func TestSTMCountsOnce(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		incrementTwice(t, etcd, "/counter", func() error {
			_, err := concurrency.NewSTM(client, func(stm concurrency.STM) error {
				stm.Put("/counter", successor(t, stm.Get("/counter")))
				return nil
			})
			return err
		})
	})
}
