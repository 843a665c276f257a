package harness_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// Each test in this file covers one special case in the checks, without which its run would get the wrong verdict. Similar runs that need
// no custom client are in scenarios/corpus.

// watchingWith returns a manager that watches the counters and runs a task on the same client. If the task returns, both start again.
func watchingWith(task func(context.Context, *clientv3.Client) error, ownKeys ...string) harness.Candidate {
	c := counters.Watching()
	c.New = harness.Mirror{OwnKeys: ownKeys, Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		watching.Go(func() { _ = counters.Watch(ctx, client, publish) })
		return task(ctx, client)
	}}.New
	return c
}

func TestExpiredKeyExcusedUntilNextRefresh(t *testing.T) {
	const key, ttl, refresh = "/registered/me", 60, 40 * time.Second
	c := watchingWith(func(ctx context.Context, client *clientv3.Client) error {
		var lease clientv3.LeaseID
		register := func() {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			if _, err := client.KeepAliveOnce(ctx, lease); err == nil {
				return
			}
			if granted, err := client.Grant(ctx, ttl); err == nil {
				lease = granted.ID
				_, _ = client.Put(ctx, key, "here", clientv3.WithLease(lease))
			}
		}
		register()
		runstate.Poll(ctx, refresh, register)
		_, err := client.Revoke(context.WithoutCancel(ctx), lease)
		return err
	}, key)
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{LeaseTTL: ttl * time.Second, Refresh: refresh}
	}
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		dropped := w.Inject(fault.DropKeepAlives(w.Cluster("alpha").Leader()))
		w.Sleep(2*refresh + 2*time.Second)
		dropped.Heal()
		w.Sleep(refresh)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

// If a watch is cancelled before etcd has confirmed it, clientv3 leaves the watch open until its first event. The manager cannot prevent
// that, so the watch does not count as a leak.
func TestWatchLeftByClientv3IsNoLeak(t *testing.T) {
	c := watchingWith(func(ctx context.Context, client *clientv3.Client) error {
		first, cancel := context.WithCancel(ctx)
		defer cancel()
		<-time.After(5 * time.Second)
		time.AfterFunc(time.Second, cancel)
		client.Watch(first, "/quiet") // this watch is cancelled during the fault, before etcd confirms it
		second := client.Watch(ctx, "/quiet")
		time.AfterFunc(50*time.Second, func() { _, _ = client.Put(ctx, "/quiet", "no longer") })
		for range second { // drains the watch until the manager is closed
		}
		return ctx.Err()
	})
	// The short run ends before the put to /quiet, and the long run includes that put.
	for _, length := range []time.Duration{10 * time.Second, time.Minute} {
		r := execute(t, oneMember, c, func(w *harness.World) {
			w.StartManager()
			hole := w.Inject(fault.Blackhole(w.Cluster("alpha").Leader()))
			w.Sleep(8 * time.Second)
			hole.Heal()
			w.Sleep(length)
		})
		require.Equal(t, record.Passed, r.Outcome, r.String())
	}
}

// The leader can change without a fault, for example on a busy machine, and a manager may then move its watch to the new leader. To get
// such a change without a fault, this manager calls MoveLeader itself.
func TestManagerMayFollowNewLeader(t *testing.T) {
	var leader, next string
	c := counters.Watching()
	c.New = harness.Mirror{FollowTarget: func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		config := target.Config()
		config.Endpoints = []string{leader}
		client, err := clientv3.New(config)
		if err != nil {
			return err
		}
		defer client.Close()
		before, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		var last harness.View
		_ = counters.Watch(before, client, func(v harness.View) { last = v; publish(v) })
		status, err := client.Status(ctx, next)
		if err != nil {
			return err
		}
		if _, err := client.MoveLeader(ctx, status.Header.MemberId); err != nil {
			return err
		}
		last.Health = harness.OutOfDate
		publish(last)
		client.SetEndpoints(next)
		<-time.After(time.Second)
		return counters.Watch(ctx, client, publish)
	}}.New
	r := execute(t, threeMembers, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		leader, next = alpha.Leader().Endpoint(), alpha.Followers()[0].Endpoint()
		w.StartManager()
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func TestReleasingLockWithErrorFails(t *testing.T) {
	failing := func(ctx context.Context, client *clientv3.Client, lock harness.Lock, owns func(bool)) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		return errors.Join(own(ctx, client, lock, owns), ctx.Err())
	}
	r := execute(t, oneMember, harness.NewOwner("failing", harness.Mirror{Own: failing}, lock.Workload()), startManager)
	require.Contains(t, requireFailure(t, r, "one owner"), "although its lease was fresh")
}

// A manager whose probes fetch only the cluster's revision needs one grace period for its progress request, and one for the response. The
// failover bound allows for both if the manager declares a CompareInterval.
func TestCompareIntervalAllowsTwoGracePeriods(t *testing.T) {
	testutil.Long(t)
	for compareInterval, want := range map[time.Duration]record.Outcome{0: record.Failed, time.Second: record.Passed} {
		c := scenarios.Reference()
		c.Timing = func(suggested harness.ManagerTiming) harness.ManagerTiming {
			suggested.ProbeGrace = 25 * time.Second
			suggested.IdleTimeout = 90 * time.Second
			suggested.CompareInterval = compareInterval
			return suggested
		}
		r := execute(t, threeMembers, c, func(w *harness.World) {
			w.StartManager()
			w.Sleep(5 * time.Second)
			for _, member := range w.Cluster("alpha").AttachedMembers() {
				defer w.Inject(fault.HangApply(member)).Heal()
			}
			w.Sleep(time.Minute)
		})
		require.Equal(t, want, r.Outcome, r.String())
	}
}

// The failover bound includes a manager's long backoff, such as kube-apiserver's 30 s, only once. If the bound counted the backoff again as
// gRPC's pause before a dial, this view, which is stale for 55 s, would pass.
func TestLongBackoffCountsOnce(t *testing.T) {
	testutil.SkipIfShort(t)
	c := counters.Watching()
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{BackoffCap: 30 * time.Second}
	}
	r := execute(t, threeMembers, c, func(w *harness.World) {
		leader := w.Cluster("alpha").Leader()
		w.StartManager(harness.WatchOn(leader))
		hang := w.Inject(fault.HangDisk(leader))
		w.Sleep(55 * time.Second)
		hang.Heal()
	})
	require.Contains(t, r.FailedChecks(), "freshness", r.String())
}

func TestFaultLimitCoversDeadConnections(t *testing.T) {
	c := counters.Watching()
	c.Within = harness.Limits{Of: map[string]time.Duration{"Blackhole": 40 * time.Second}}
	r := execute(t, threeMembers, c, func(w *harness.World) {
		leader := w.Cluster("alpha").Leader()
		w.StartManager(harness.WatchOn(leader))
		hole := w.Inject(fault.Blackhole(leader))
		w.Sleep(25 * time.Second)
		hole.Heal()
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}
