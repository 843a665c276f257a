package harness_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// After the scenario's body, a run continues long enough for a lease to expire only if the manager has a lease that it does not renew.
func TestRunWaitsOnlyForExpiringLeases(t *testing.T) {
	timing := bound.Production().With(counters.Watching().Timing(bound.Manager{}))
	round := bound.Bounds{Timing: timing}.Round()
	require.Less(t, round, timing.Stay/2)
	b := bound.Bounds{Timing: timing}
	// After a lease has expired, the run waits for Overtime beyond the limit, to tell whether the manager restores its key late or never.
	untilGivenUp := bound.Production().LeaseTTL + b.Registered() - timing.Refresh + b.Overtime()
	for name, c := range map[string]struct {
		brief      bool
		key, renew bool
		want       time.Duration
	}{
		"waits one round of periodic tasks if the manager has no own key": {want: round},
		"waits one round of periodic tasks if the lease is renewed":       {key: true, renew: true, want: round},
		"waits beyond the expiry of a lease that is not renewed":          {key: true, want: untilGivenUp},
		"a brief run does not wait for an unrenewed lease to expire":      {key: true, brief: true, want: timing.Brief().Stay},
		"a brief run without own keys waits only for Timing.Stay":         {brief: true, want: timing.Brief().Stay},
	} {
		t.Run(name, func(t *testing.T) {
			manager := harness.Mirror{Follow: counters.Watch}
			if c.key {
				manager = registeringMirror(c.renew)
			}
			candidate := counters.Watching()
			candidate.New = manager.New
			e := virtual.New(t, 1)
			timing := e.Timing()
			if c.brief {
				timing = timing.Brief()
			}
			var over time.Duration
			s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
				w.StartManager()
				over = w.Elapsed()
			}}
			r := harness.Execute(t.Context(), e, s, candidate, harness.Options{Seed: 1, Timing: &timing})
			require.InDelta(t, c.want.Seconds(), (r.Record.ManagerClose - over).Seconds(), 2, "%s", r)
		})
	}
}

func TestLongWaitSaysWhatItIsFor(t *testing.T) {
	candidate, e := counters.Watching(), virtual.New(t, 1)
	candidate.New = registeringMirror(false).New
	timing := e.Timing()
	timing.Slack = bound.Outside().Slack // a nonzero Slack makes the harness treat the run as one in real time
	core, logs := observer.New(zap.InfoLevel)
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) { w.StartManager() }}
	harness.Execute(t.Context(), e, s, candidate, harness.Options{Seed: 1, Timing: &timing, Log: zap.New(core)})
	lines := logs.FilterLoggerName(runstate.ProgressLogger).All()
	require.Len(t, lines, 1)
	require.Equal(t, "waits up to 1m0s more for a renewal of each lease (own keys)", lines[0].Message)
}

// registeringMirror returns a manager that puts an own key under a lease and then watches the counters. It renews the lease only if renew
// is set.
func registeringMirror(renew bool) harness.Mirror {
	const key = "/registered"
	follow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		lease, err := client.Grant(ctx, int64(bound.Production().LeaseTTL/time.Second))
		if err != nil {
			return err
		}
		if _, err := client.Put(ctx, key, "", clientv3.WithLease(lease.ID)); err != nil {
			return err
		}
		if renew {
			renewals, err := client.KeepAlive(ctx, lease.ID)
			if err != nil {
				return err
			}
			go func() {
				for range renewals { // drains the responses until ctx ends
				}
			}()
		}
		return counters.Watch(ctx, client, publish)
	}
	return harness.Mirror{OwnKeys: []string{key}, Follow: follow}
}
