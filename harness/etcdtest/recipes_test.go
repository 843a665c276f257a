package etcdtest_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager/guard"
)

// The tests in this file are those of docs/chaos.md.

func TestRecipeForIdleTimeout(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 2, Members: 3}, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := must(guard.Open(guard.Config{Endpoints: etcd.Endpoints()}))
		defer client.Close()
		watch := client.Watch("/", func(guard.Snapshot) {})
		etcd.Eventually(15*time.Second, func() bool { return watch.Snapshot().Healthy })

		etcd.Put("/limit", "18")
		etcd.Always(15*time.Second, func() error {
			if s := watch.Snapshot(); s.Healthy && s.Values["/limit"].Value != "18" {
				return errors.New("it calls itself healthy, but lacks the write")
			}
			return nil
		})
		etcd.Settle()
	})
}

func TestRecipesForElection(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 2}, func(t *testing.T, etcd *etcdtest.Cluster) {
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

		etcd.Always(6*time.Second, func() error {
			if leaders.Load() > 1 {
				return errors.New("there are two leaders")
			}
			return nil
		})
		etcd.Settle()
	})
}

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
		time.Sleep(5 * time.Second) // unlike Await, this gives no extra time for an outage
		require.True(t, stopped.Load(), "it has not stopped")

		etcd.Settle() // when it reconnects, clientv3 may still send a watch that was cancelled
		requests := etcd.Requests()
		time.Sleep(time.Minute)
		require.Equal(t, requests, etcd.Requests(), "it still uses etcd")
		require.Empty(t, etcd.List("/nodes/"))
	})
}
