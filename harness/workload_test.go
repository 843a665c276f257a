package harness_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestInvalidWorkloadNamesMissingField(t *testing.T) {
	for want, leaveOut := range map[string]func(*harness.Workload){
		"a workload lacks Name":                          func(w *harness.Workload) { w.Name = "" },
		"the workload counters lacks Programs":           func(w *harness.Workload) { w.Programs = nil },
		`Kinds of the workload counters lacks "counter"`: func(w *harness.Workload) { w.Kinds = nil },
		`program "idle" of the workload counters lacks Run`: func(w *harness.Workload) {
			w.Programs = func() []harness.Program { return []harness.Program{{Name: "idle"}} }
		},
		"the workload counters is paused or writes nothing": func(w *harness.Workload) {
			w.Programs = func() []harness.Program { return nil }
		},
	} {
		w := counters.Workload()
		leaveOut(w)
		c := plain()
		c.Workloads = []*harness.Workload{w}
		require.Contains(t, requireNotJudged(t, execute(t, oneMember, c, startManager)), want)
	}
	c := plain()
	c.Workloads = []*harness.Workload{nil}
	require.Contains(t, requireNotJudged(t, execute(t, oneMember, c, startManager)), "a workload is nil")
	c = plain()
	c.New = harness.Mirror{}.New
	requireFailure(t, execute(t, oneMember, c, startManager), "start")
}

// The checks adapt to a workload that writes only once a minute. A manager passes without a fault, and still fails if it stays on a
// blackholed watch.
func TestWorkloadMayWriteRarely(t *testing.T) {
	testutil.SkipIfShort(t)
	w := counters.Workload()
	w.Programs = func() []harness.Program {
		return []harness.Program{{Name: "rare", Run: func(ctx context.Context, l *harness.Ledger) error {
			pace := l.Pace()
			defer pace.End()
			for n := 1; n == 1 || pace.NextAfter(ctx, 120); n++ {
				value, one := strconv.Itoa(n), harness.Subject{Kind: "counter", Name: "one"}
				if err := l.Write(ctx, one, value, clientv3.OpPut(counters.Prefix+"one", value)); err != nil {
					return err
				}
			}
			return ctx.Err()
		}}}
	}
	c := plain()
	c.Workloads = []*harness.Workload{w}
	for _, hurt := range []bool{false, true} {
		r := execute(t, threeMembers, c, func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager(harness.WatchOn(alpha.Followers()[0]))
			if hurt {
				w.Inject(fault.Blackhole(harness.Ref{Cluster: "alpha", Member: harness.RoleWatched})).RequireRecovery(alpha)
			}
			w.RequireFresh(alpha)
		})
		if hurt {
			require.Equal(t, "freshness", r.Failed()[0].Check, r.String())
		} else {
			require.Equal(t, record.Passed, r.Outcome, r.String())
		}
	}
}

// This workload writes often, but most of its writes go to a key outside the view, so the view's entries change only in rare bursts. The
// verdicts must be right despite the long pauses.
func TestWorkloadMayPauseBetweenFacts(t *testing.T) {
	testutil.SkipIfShort(t)
	w := counters.Workload()
	w.Kinds = []harness.Kind{{Name: "counter"}}
	w.Programs = func() []harness.Program {
		return []harness.Program{{Name: "bursts", Run: func(ctx context.Context, l *harness.Ledger) (err error) {
			pace := l.Pace()
			defer pace.End()
			for n := 0; err == nil && pace.Next(ctx); n++ {
				if value, one := strconv.Itoa(n), (harness.Subject{Kind: "counter", Name: "one"}); n%120 < 2 {
					err = l.Write(ctx, one, value, clientv3.OpPut(counters.Prefix+"one", value))
				} else {
					err = l.Put(ctx, clientv3.OpPut("/other", value))
				}
			}
			return err
		}}}
	}
	c := plain()
	c.Workloads = []*harness.Workload{w}
	run := func(inject func(harness.Referrer) fault.Fault) *harness.Result {
		return execute(t, threeMembers, c, func(w *harness.World) {
			alpha := w.Cluster("alpha")
			watched := alpha.Followers()[0]
			w.StartManager(harness.WatchOn(watched))
			if inject != nil {
				w.Inject(inject(watched)).RequireRecovery(alpha)
			}
			w.RequireFresh(alpha)
		})
	}
	for _, r := range []*harness.Result{run(nil), run(fault.Kill)} {
		require.Equal(t, record.Passed, r.Outcome, r.String())
	}
	r := run(fault.Blackhole)
	require.Equal(t, record.Failed, r.Outcome, r.String())
	require.Equal(t, "freshness", r.Failed()[0].Check, r.String())
}
