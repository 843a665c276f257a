package harness_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// reopening returns a client that watches /shop/ and replaces its watch after 3 s without an event. resume returns the option for each new
// watch, given the revision of the last event.
func reopening(resume func(ctx context.Context, c *clientv3.Client, last int64) clientv3.OpOption) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		for last := int64(0); ctx.Err() == nil; {
			watch, cancel := context.WithCancel(ctx)
			silence := time.AfterFunc(3*time.Second, cancel)
			for r := range c.Watch(watch, "/shop/", clientv3.WithPrefix(), resume(watch, c, last)) {
				for _, e := range r.Events {
					last = e.Kv.ModRevision
					silence.Reset(3 * time.Second)
				}
			}
			silence.Stop()
			cancel()
		}
		return nil
	}
}

// renewing returns a client that keeps a key under a lease, and renews the lease once a second until stop returns true. If a renewal fails,
// the client puts the key again under a new lease.
func renewing(key string, stop func(elapsed time.Duration, err error) bool) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		began, lease := time.Now(), clientv3.NoLease
		_ = runstate.PollUntil(ctx, time.Second, func() bool {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			var err error
			if lease != clientv3.NoLease {
				_, err = c.KeepAliveOnce(ctx, lease)
			}
			if stop(time.Since(began), err) {
				return true
			}
			if lease == clientv3.NoLease || err != nil {
				lease = clientv3.NoLease
				if granted, err := c.Grant(ctx, 5); err == nil {
					key := strings.ReplaceAll(key, "{lease}", fmt.Sprint(granted.ID))
					if _, err := c.Put(ctx, key, "", clientv3.WithLease(granted.ID)); err == nil {
						lease = granted.ID
					}
				}
			}
			return false
		})
		<-ctx.Done()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_, _ = c.Revoke(last, lease)
		return nil
	}
}

// thenWait runs code, and waits for the end of the run.
func thenWait(code clientCode) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		err := code(ctx, c)
		<-ctx.Done()
		return err
	}
}

func TestWireRulesJudgeWatchesAndLeases(t *testing.T) {
	testutil.Long(t)
	const s, passed, failed = time.Second, record.Passed, record.Failed
	const fixedKey, otherKey, sessionKey = "/http/node", "/grpc/node", "/nodes/{lease}"
	never := func(time.Duration, error) bool { return false }
	onError := func(_ time.Duration, err error) bool { return err != nil }
	after := func(d time.Duration) func(time.Duration, error) bool {
		return func(elapsed time.Duration, _ error) bool { return elapsed > d }
	}
	fromNow := func(context.Context, *clientv3.Client, int64) clientv3.OpOption { return clientv3.WithRev(0) }
	fromLast := func(_ context.Context, _ *clientv3.Client, last int64) clientv3.OpOption {
		return clientv3.WithRev(last + min(last, 1))
	}
	readFirst := func(ctx context.Context, c *clientv3.Client, _ int64) clientv3.OpOption {
		r, err := c.Get(ctx, "/shop/", clientv3.WithPrefix())
		if err != nil {
			return clientv3.WithRev(0)
		}
		return clientv3.WithRev(r.Header.Revision + 1)
	}
	tasks := func(ctx context.Context, c *clientv3.Client) error {
		for _, task := range []string{"/shop/a", "/shop/b", "/shop/c", "/other/a"} {
			_ = watching(task, 3*s)(ctx, c)
		}
		return nil
	}
	startsUp := func(ctx context.Context, c *clientv3.Client) error {
		for _, pause := range []time.Duration{s / 3, s / 3, 7 * s, 0} {
			_, _ = c.Get(ctx, "/shop/a")
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
		return nil
	}
	pilesUp := func(ctx context.Context, c *clientv3.Client) error {
		runstate.Poll(ctx, 2*s, func() {
			go func() { _ = watching("/shop/", time.Hour)(ctx, c) }()
		})
		return nil
	}
	// piledUp leaks watches like pilesUp, closes them all after 13 s, which is during the fault, and then leaks new ones.
	piledUp := func(ctx context.Context, c *clientv3.Client) error {
		first, cancel := context.WithTimeout(ctx, 13*s)
		defer cancel()
		_ = pilesUp(first, c)
		return pilesUp(ctx, c)
	}
	// marker puts a key under a lease for a job of 30 s. If the lease expires, marker keeps trying to renew it and takes no new lease.
	marker := func(ctx context.Context, c *clientv3.Client) error {
		job, cancel := context.WithTimeout(ctx, 30*s)
		defer cancel()
		lease, err := c.Grant(job, 5)
		if err != nil {
			return err
		}
		_, err = c.Put(job, "/jobs/running", "", clientv3.WithLease(lease.ID))
		runstate.Poll(job, s, func() { _, _ = c.KeepAliveOnce(job, lease.ID) })
		return err
	}
	lasting := func(ttl int64) clientCode {
		return func(ctx context.Context, c *clientv3.Client) error {
			lease, err := c.Grant(ctx, ttl)
			if err != nil {
				return err
			}
			_, err = c.Put(ctx, "/nodes/lasting", "", clientv3.WithLease(lease.ID))
			runstate.Poll(ctx, s, func() { _, _ = c.KeepAliveOnce(ctx, lease.ID) })
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), s)
			defer cancel()
			_, _ = c.Revoke(last, lease.ID)
			return err
		}
	}
	outage := func(w *harness.World, alpha *harness.Cluster) {
		cut := w.Inject(fault.BlackholeManager(alpha, 1))
		w.Sleep(7 * s)
		cut.Heal()
	}
	kill := func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.Kill(alpha.Leader())).RequireRecovery(alpha)
	}
	calm := func(w *harness.World, _ *harness.Cluster) { w.Sleep(20 * s) }
	for name, test := range map[string]struct {
		code     clientCode
		steps    func(*harness.World, *harness.Cluster)
		want     record.Outcome
		wantText string
	}{
		"fails a watch that reopens at the current revision and misses updates": {
			reopening(fromNow), outage, failed, "\n  nothing lost: alpha: missed updates: it did not get revision",
		},
		"passes a watch that reopens after its last event":                  {reopening(fromLast), outage, passed, ""},
		"passes a client that rereads its keys before it reopens its watch": {reopening(readFirst), outage, passed, ""},
		"passes a client that opens and closes a short watch for each task": {
			concurrently(tasks, renewing(fixedKey, never)), outage, passed, "",
		},
		"fails a client whose main watch ends although it has short watches too": {
			concurrently(tasks, watching("/shop/", 12*s)), outage, failed, "freshness",
		},
		"passes a client that reads a key only a few times at startup": {
			concurrently(startsUp, renewing(fixedKey, never)), outage, passed, "",
		},
		"fails a lease whose TTL was given in nanoseconds": {
			lasting(int64(5 * s)), calm, failed, "its TTL is 5000000000 seconds",
		},
		"passes a lease with a TTL of one day": {
			concurrently(lasting(86400), renewing(fixedKey, never)), calm, passed, "",
		},
		"fails a client that opens another watch every 2 s":                     {pilesUp, kill, failed, "leaks"},
		"fails a client that closes its leaked watches and then leaks new ones": {piledUp, outage, failed, "leaks"},

		"fails a client that stops renewing its lease at the first error": {
			renewing(fixedKey, onError), kill, failed, "own key /http/node",
		},
		"passes a client that registers under a new lease after an outage": {renewing(sessionKey, never), outage, passed, ""},
		"passes a client that restores both of its registrations after an outage": {
			concurrently(renewing(sessionKey, never), renewing(sessionKey, never)), outage, passed, "",
		},
		"fails a client that restores only one of two keys named after leases": {
			concurrently(renewing(sessionKey, never), renewing(sessionKey, onError)), outage, failed,
			"key /nodes/",
		},
		"fails a client that restores only one of two keys with similar names": {
			concurrently(renewing(fixedKey, onError), renewing(otherKey, never)), outage, failed, "key /http",
		},
		"passes a client that lets one of two leases expire without a fault": {
			concurrently(renewing(fixedKey, after(10*s)), renewing(otherKey, never)), calm, passed, "",
		},
		"passes a client that does not restore the lost key of a finished job": {
			concurrently(marker, renewing(otherKey, never)), outage, passed, "",
		},
		"fails a client that lets its only lease expire without a fault": {
			renewing(fixedKey, after(10*s)), calm, failed, "own key /http/node",
		},
		"fails a client that lets both of its leases expire without a fault": {
			concurrently(renewing(fixedKey, after(10*s)), renewing(otherKey, after(12*s))), calm, failed,
			"own key",
		},
	} {
		t.Run(name, func(t *testing.T) {
			steps := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Leader()))
				test.steps(w, alpha)
			}}
			timing := bound.Production().Brief()
			client := harness.NewClient("mine", thenWait(test.code), harness.Keys(shopKeys))
			r := harness.Execute(t.Context(), virtual.New(t, 1), steps, client, harness.Options{Timing: &timing})
			require.Equal(t, test.want, r.Outcome, r)
			require.Contains(t, r.String(), test.wantText)
		})
	}
}

func TestFaultLastsUntilLateRenewal(t *testing.T) {
	client := harness.NewClient("mine", registering(9), harness.Keys(shopKeys))
	timing := bound.Production()
	timing.Stay = 0 // as in real time, a fault gets no extra time after the view has recovered
	scenario := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.Isolate(alpha.Leader())).RequireRecovery(alpha)
	}}
	r := harness.Execute(t.Context(), virtual.New(t, 1), scenario, client, harness.Options{Timing: &timing})
	f := r.Record.Faults[0]
	require.Less(t, f.From-r.Record.ManagerStart, 10*time.Second, "the fault begins once the traffic has settled")
	require.GreaterOrEqual(t, f.To-f.From, 5*time.Second, r)
}

// The harness looks at a client's own keys once in each election timeout. This client's key is lost and deleted between two looks.
func TestCleanupRightAfterStartFails(t *testing.T) {
	client := harness.NewClient("mine", thenWait(func(ctx context.Context, c *clientv3.Client) error {
		lease, err := c.Grant(ctx, 10)
		if err != nil {
			return err
		}
		_, err = c.Put(ctx, "/nodes/one", "", clientv3.WithLease(lease.ID))
		time.Sleep(5100 * time.Millisecond) // the key is required from the first renewal on, and then the fault follows at once
		for err == nil {
			_, err = c.KeepAliveOnce(ctx, lease.ID)
			time.Sleep(50 * time.Millisecond)
		}
		_, err = c.Delete(ctx, "/nodes/one")
		return err
	}), harness.Keys(nil))
	r := execute(t, oneMember, client, func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.LoseLease(w.Cluster("alpha")))
	})
	requireFailure(t, r, "own keys")
}

func TestPassNamesFaultsThatTouchedNothing(t *testing.T) {
	testutil.SkipIfShort(t)
	client := harness.NewClient("mine", watching("/shop/", time.Hour), harness.Keys(shopKeys))
	var other *harness.Member
	r := execute(t, threeMembers, client, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		other = alpha.Followers()[0]
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.WithholdEvents(other))
		w.Inject(fault.LoseLease(alpha))
		w.Inject(fault.DropProgress(alpha.Leader()))
		w.Inject(fault.DelayWatch(alpha.Leader(), 10*time.Millisecond)).RequireRecovery(alpha)
	})
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Contains(t, r.String(), fmt.Sprintf("WithholdEvents(%s) touched nothing: the client had no watch on %s", other, other.Name()))
	require.Contains(t, r.String(), "LoseLease(alpha) touched nothing: the client had no lease")
	require.Regexp(t, `DropProgress\S+ touched nothing: no such message`, r.String())
	require.NotContains(t, r.String(), "DelayWatch")
}

func TestUnusedClusterDoesNotBlockTheVerdict(t *testing.T) {
	clusters := []harness.Spec{{Name: "alpha", Members: 1}, {Name: "beta", Members: 1}}
	var started atomic.Int32
	client := harness.NewClient("mine", func(ctx context.Context, c *clientv3.Client) error {
		if started.Add(1) == 1 {
			return watching("/shop/", time.Hour)(ctx, c)
		}
		return polling(time.Second, time.Second, clientv3.OpPut("/copy", ""))(ctx, c)
	}, harness.Keys(shopKeys))
	r := execute(t, clusters, client, func(w *harness.World) { w.StartManager() })
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Regexp(t, `follows no key in \w+ that could be updated`, fmt.Sprint(r.Skipped()))
}
