package harness_test

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// batching returns a manager that publishes at most one view per interval. within is its user limit on staleness, or zero for none.
func batching(interval, within time.Duration) harness.Candidate {
	c := counters.Watching()
	c.Within.Any = within
	c.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		var last time.Time
		return counters.Watch(ctx, client, func(v harness.View) {
			if time.Since(last) >= interval {
				last = time.Now()
				publish(v)
			}
		})
	}}.New
	return c
}

func TestBatchingIsAllowedWithinLimit(t *testing.T) {
	failed := func(interval, within time.Duration) []string {
		return execute(t, oneMember, batching(interval, within), func(w *harness.World) {
			w.StartManager()
			w.Sleep(30 * time.Second)
		}).FailedChecks()
	}
	require.Empty(t, failed(time.Second, 0))
	require.Equal(t, []string{"freshness"}, failed(3*time.Second, 0))
	require.Empty(t, failed(3*time.Second, 10*time.Second))
}

func TestWithinInTimingIsTheGeneralLimit(t *testing.T) {
	failed := func(inTiming, inCandidate time.Duration) []string {
		c := batching(3*time.Second, inCandidate)
		c.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{Within: inTiming} }
		return execute(t, oneMember, c, func(w *harness.World) {
			w.StartManager()
			w.Sleep(30 * time.Second)
		}).FailedChecks()
	}
	require.Empty(t, failed(10*time.Second, 0))
	require.Equal(t, []string{"freshness"}, failed(10*time.Second, 2*time.Second), "Within.Any takes precedence")
}

// Resetting the connections to all members cuts off the control client too. Its last reads are answered late, which raises the steady-state
// limit shortly before the heal. The transcript must not report the higher limit as the view catching up. The effect depends on the length
// of the outage, so the test tries three lengths.
func TestViewDoesNotCatchUpWhileCutOff(t *testing.T) {
	for _, outage := range []time.Duration{4500 * time.Millisecond, 5 * time.Second, 5500 * time.Millisecond} {
		r := execute(t, threeMembers, counters.Watching(), func(w *harness.World) {
			w.StartManager()
			var resets []*harness.Injection
			for _, m := range w.Cluster("alpha").Members() {
				resets = append(resets, w.Inject(fault.Reset(m)))
			}
			w.Sleep(outage)
			for _, reset := range resets {
				reset.Heal()
			}
		})

		during, after, _ := strings.Cut(r.Record.Transcript(record.TranscriptOptions{}), "healed after")
		require.Equal(t, 1, strings.Count(during, "view stalled"), during)
		require.NotContains(t, during, "view caught up")
		require.Contains(t, after, "view caught up")
	}
}

// While all members drop lease renewals, no client can keep a lease. That must not give the manager's view more time to recover.
func TestLeaseOutageKeepsViewDeadline(t *testing.T) {
	c := watchingWith(func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Put(ctx, "/registered/me", "here")
		<-ctx.Done()
		return err
	}, "/registered/me")
	r := execute(t, threeMembers, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		for _, m := range alpha.Members() {
			w.Inject(fault.DropKeepAlives(m))
		}
		w.Inject(fault.WithholdEvents(alpha.Leader())).RequireRecovery(alpha)
	})
	require.Contains(t, r.FailedChecks(), "freshness", r.String())
}

func TestLateRecoveryReportsPromisedLimit(t *testing.T) {
	// The fault delays each event by less than this limit, but the first event after the fault's start arrives later than the limit.
	const limit = time.Second
	r := execute(t, threeMembers, batching(0, limit), func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Followers()[0]))
		w.Sleep(30 * time.Second)
		w.Inject(fault.DelayWatch(alpha.Followers()[0], limit*5/6)).RequireRecovery(alpha)
	})
	require.Equal(t, []string{"freshness"}, r.FailedChecks(), r.String())
	require.Equal(t, limit, r.Bound)
	require.Greater(t, r.Recovery, limit)
}

func TestLimitShorterThanElectionIsNotJudged(t *testing.T) {
	const limit = 100 * time.Millisecond
	c := counters.Watching()
	c.Within.Of = map[string]time.Duration{"Isolate": limit}
	r := execute(t, threeMembers, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Followers()[0]))
		w.Inject(fault.Isolate(alpha.Leader())).RequireRecovery(alpha)
	})
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Contains(t, r.Cause, "etcd needed")
	require.Equal(t, limit, r.Bound)
}

func TestLimitCountsFromEndOfOutage(t *testing.T) {
	const limit = 30 * time.Second
	r := execute(t, oneMember, batching(0, limit), func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		outage := w.Inject(fault.HangApply(alpha.Leader()))
		w.Sleep(2 * limit)
		outage.Heal()
		w.Sleep(limit / 2)
		outage.RequireRecovery(alpha)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.InDelta(t, 2*limit, r.Recovery, float64(time.Second), "it includes the outage, as it does without a limit")
	require.InDelta(t, 3*limit, r.Bound, float64(time.Second))

	statistics := r.Record.Recoveries()
	require.Len(t, statistics, 1)
	require.True(t, statistics[0].Healed)
	require.Less(t, statistics[0].Took, time.Second)
	require.Equal(t, limit, statistics[0].Allowed)
}

func TestOverlappingFaultKeepsBound(t *testing.T) {
	const limit = 3 * time.Second
	for delay, want := range map[time.Duration]record.Outcome{2 * limit: record.Passed, 10 * limit: record.Failed} {
		c := counters.Watching()
		c.Within.Of = map[string]time.Duration{"DelayWatch": 5 * limit, "Reset": limit}
		c.Within.Any = time.Minute
		r := execute(t, threeMembers, c, func(w *harness.World) {
			alpha := w.Cluster("alpha")
			followers := alpha.Followers()
			w.StartManager(harness.WatchOn(followers[0]))
			w.Sleep(limit)

			w.Inject(fault.DelayWatch(followers[0], delay))
			w.Sleep(time.Second)
			reset := w.Inject(fault.Reset(followers[1]))
			w.Sleep(2 * delay)
			reset.RequireRecovery(alpha)
		})
		require.Equal(t, want, r.Outcome, r.String())
		require.Negative(t, r.Recovery, "each update is late, so the view never recovers")
		if want == record.Failed {
			require.Equal(t, limit, r.Bound)
		}
	}
}

func TestLimitBelowSamplingIntervalIsNotJudged(t *testing.T) {
	c := batching(0, time.Millisecond)
	pushing := c.New
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := pushing(s)
		return struct{ harness.Manager }{m}, err // hides the Push method, so the harness has to poll the view
	}

	r := execute(t, threeMembers, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Followers()[0]))
		w.Sleep(5 * time.Second)
		w.Inject(fault.Isolate(alpha.Leader())).RequireRecovery(alpha)
	})
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
}

func TestLimitForUnknownFaultIsUsageError(t *testing.T) {
	c := counters.Watching()
	c.Within.Of = map[string]time.Duration{"HungDisk": time.Second}
	r := execute(t, oneMember, c, func(w *harness.World) { w.StartManager() })
	require.True(t, r.Usage, r.String())
	require.Contains(t, r.Cause, `no fault is called "HungDisk"; the nearest: HangDisk`)
}

func TestImplausibleLimitIsUsageError(t *testing.T) {
	for _, limit := range []time.Duration{30, math.MaxInt64} {
		c := harness.Candidate{Timing: func(m harness.ManagerTiming) harness.ManagerTiming {
			m.Within = limit
			return m
		}}
		r := harness.Execute(t.Context(), virtual.New(t, 1), harness.Scenario{}, c, harness.Options{})
		require.True(t, r.Usage, r)
		require.Contains(t, r.Cause, "invalid Within: the limit is "+limit.String())
	}
}
