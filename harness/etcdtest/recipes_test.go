package etcdtest_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager"
)

// This file shows how to test common requirements with Chaos. docs/go-tests.md links to it.

// A cache cannot be fresh during an outage, but it can know that it is not. With three members, the faults include a hung leader.
func TestRecipeForIdleTimeout(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 2, Members: 3}, func(t *testing.T, etcd *etcdtest.Cluster) {
		m := must(manager.New(manager.Config{Prefixes: []string{"/"}}))
		defer m.Close()
		require.NoError(t, m.Apply(t.Context(), []manager.Target{{Cluster: "main", Endpoints: etcd.Endpoints()}}))
		snapshot := func() manager.Snapshot {
			view, _ := m.View("main")
			return view.Prefixes["/"]
		}
		etcd.Eventually(15*time.Second, func() bool { return snapshot().Healthy })

		etcd.Put("/limit", "18")
		etcd.Always(15*time.Second, func() error {
			if s := snapshot(); s.Healthy && s.Values["/limit"].Value != "18" {
				return errors.New("it calls itself healthy, but lacks the write")
			}
			return nil
		})
		etcd.Settle()
	})
}

func TestRecipesForElection(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 2}, func(t *testing.T, etcd *etcdtest.Cluster) {
		// A bound for a takeover. Each candidate has its own instance, and Recovers gets the other one. The 30 s then also count while one
		// candidate is cut off, so the other must take over. They do not count while neither can reach etcd.
		var leaders atomic.Int64
		rival := etcd.Instance(2)
		go campaign(t.Context(), etcd.Client(), &leaders)
		go campaign(t.Context(), rival.Client(), &leaders)
		etcd.Recovers(30*time.Second, func() error {
			if leaders.Load() == 0 {
				return errors.New("there is no leader")
			}
			return nil
		}, rival)

		// At most one leader. The grace is how long two may overlap. A concurrency.Session with a TTL of 10 s needs about 6 s, because it
		// counts its TTL from the response to a renewal, which may be late. Code that counts from the request can have a grace of zero.
		etcd.Always(6*time.Second, func() error {
			if leaders.Load() > 1 {
				return errors.New("there are two leaders")
			}
			return nil
		})
		etcd.Settle()
	})
}

// The test stops the registration after a fixed 15 s, so in some runs etcd is unreachable at that moment. Afterwards the registration must
// send no requests, and its key must disappear.
func TestRecipeForShutdown(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 2}, func(t *testing.T, etcd *etcdtest.Cluster) {
		ctx, stop := context.WithCancel(t.Context())
		var stopped atomic.Bool
		go func() {
			stayRegistered(ctx, etcd.Client(), flawless)
			stopped.Store(true)
		}()
		time.Sleep(15 * time.Second) // if an outage has begun by now, the code is recovering

		stop()
		time.Sleep(5 * time.Second) // unlike Await, a sleep allows no extra time for an outage
		require.True(t, stopped.Load(), "it has not stopped")

		etcd.Settle() // when it reconnects, clientv3 may still send a watch that was cancelled
		requests := etcd.Requests()
		time.Sleep(time.Minute)
		require.Equal(t, requests, etcd.Requests(), "it still uses etcd")
		require.Empty(t, etcd.List("/nodes/"))
	})
}
