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
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// stallCase describes a run with a harmless fault, during which the manager's view stops being updated whenever stalls returns true. The
// manager's failover bound is about 100 s.
type stallCase struct {
	stalls   func(sinceFault time.Duration) bool
	within   harness.Limits
	realTime bool
	builtIn  bool
	// body runs while the fault is active. If body is nil, the scenario calls RequireRecovery.
	body func(*harness.World, *harness.Injection)
}

// limpsUntil returns a value for stallCase.stalls that stalls the view for the last 4 s of every 6 s, until the fault has lasted for end.
func limpsUntil(end time.Duration) func(time.Duration) bool {
	return func(since time.Duration) bool { return since < end && since%(6*time.Second) >= 2*time.Second }
}

func (c stallCase) run(t *testing.T) *harness.Result {
	testutil.SkipIfShort(t)
	var began atomic.Pointer[time.Time]
	candidate := counters.Watching()
	candidate.Within = c.within
	candidate.Timing = func(bound.Manager) bound.Manager { return bound.Manager{IdleTimeout: 90 * time.Second} }
	candidate.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		return counters.Watch(ctx, client, func(v harness.View) {
			if at := began.Load(); at == nil || !c.stalls(time.Since(*at)) {
				publish(v)
			}
		})
	}}.New

	s := harness.Scenario{Name: "stalls", Clusters: oneMember, SkipUntested: c.builtIn, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		w.Sleep(time.Second)

		began.Store(new(time.Now()))
		defer began.Store(nil)
		injection := w.Inject(fault.DropProgress(alpha.Leader()))
		if c.body != nil {
			c.body(w, injection)
		} else {
			injection.RequireRecovery(alpha)
		}
	}}

	timing := bound.Production()
	timing.Stay = 10 * time.Second
	if c.realTime {
		timing = bound.Outside()
	}
	return harness.Execute(t.Context(), virtual.New(t, 1), s, candidate, harness.Options{Seed: 1, Timing: &timing})
}

func measure(w *harness.World, i *harness.Injection) { i.Measure(w.Cluster("alpha"), 3*time.Minute) }

func TestStallingViewNeverPasses(t *testing.T) {
	testutil.Long(t)
	limps := limpsUntil(time.Hour)
	stuck := func(since time.Duration) bool { return since > time.Second }
	requireFresh := func(w *harness.World, _ *harness.Injection) {
		w.Sleep(10 * time.Second)
		w.RequireFresh(w.Cluster("alpha"))
	}

	const stalled = `stalled \d+ times, for up to 4 s, and only the fault's end helped`
	for name, c := range map[string]struct {
		stallCase
		symptom string
	}{
		"fails repeated stalls during RequireRecovery": {stallCase{stalls: limps}, stalled},
		"fails repeated stalls during RequireFresh": {
			stallCase{stalls: limps, body: requireFresh}, stalled,
		},
		"fails repeated stalls during Measure": {stallCase{stalls: limps, body: measure}, stalled},
		"fails repeated stalls under a user limit of 1 ms that etcd cannot meet": {
			stallCase{stalls: limps, within: limitForFault(time.Millisecond)}, stalled,
		},
		"fails repeated stalls under a user limit above the default failover bound": {
			stallCase{stalls: limps, within: limitForFault(3 * time.Minute)}, stalled,
		},
		"fails a view that stops for good 1 s into the fault": {
			stallCase{stalls: stuck, within: harness.Limits{Any: 3 * time.Minute}}, "until the fault ended",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := c.run(t)
			require.Equal(t, []string{"freshness"}, r.FailedChecks(), r.String())
			require.Negative(t, r.Recovery, "it has not recovered, whether or not the scenario has measured that")
			require.Regexp(t, c.symptom, r.Failed()[0].Symptom)
		})
	}
}

func limitForFault(limit time.Duration) harness.Limits {
	return harness.Limits{Of: map[string]time.Duration{"DropProgress": limit}}
}

func TestRecoveryEndsWithTheLastStall(t *testing.T) {
	limps := limpsUntil(18 * time.Second)
	for name, c := range map[string]stallCase{
		"RequireRecovery measures until the last stall ends":                   {stalls: limps},
		"Measure measures until the last stall ends":                           {stalls: limps, body: measure},
		"measures until the last stall ends with the timing of real-time runs": {stalls: limps, realTime: true},
		"measures until the last stall ends under a 10 min limit for all faults": {
			stalls: limps, within: harness.Limits{Any: 10 * time.Minute},
		},
		"measures until the last stall ends under a 10 min limit for this fault": {stalls: limps, within: limitForFault(10 * time.Minute)},
	} {
		t.Run(name, func(t *testing.T) {
			r := c.run(t)
			require.Equal(t, record.Passed, r.Outcome, r.String())
			require.InDelta(t, 18.25, r.Recovery.Seconds(), 0.25)
			require.Equal(t, r.Recovery, r.Record.Recoveries()[0].Took, "the soak has the same figure")
		})
	}
}

func TestStallingIsNotJudgedInRealTime(t *testing.T) {
	r := stallCase{stalls: limpsUntil(time.Hour), realTime: true}.run(t)
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Contains(t, r.Cause, "takes too long to wait for")
}

func TestLimitAllowsShorterStalls(t *testing.T) {
	r := stallCase{stalls: limpsUntil(time.Hour), within: harness.Limits{Any: 10 * time.Second}}.run(t)
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Negative(t, r.Recovery, "it has not recovered, whatever the limit")
	require.Equal(t, 10*time.Second, r.Bound)
}

// The view stalls for 4 s at a time, so a limit of 5 s allows its stalls, and a limit of 1 s does not.
func TestLimitChangesNoMeasurement(t *testing.T) {
	for name, stalls := range map[string]func(time.Duration) bool{
		"stalls that never end":      limpsUntil(time.Hour),
		"stalls that end after 18 s": limpsUntil(18 * time.Second),
	} {
		t.Run(name, func(t *testing.T) {
			want := bench.Of(stallCase{stalls: stalls, body: measure}.run(t))
			for limit, isMet := range map[time.Duration]bool{time.Second: false, 5 * time.Second: true} {
				got := bench.Of(stallCase{stalls: stalls, body: measure, within: harness.Limits{Any: limit}}.run(t))
				require.Equal(t, limit, got.Bound)
				require.Equal(t, isMet, got.Tolerated)
				require.Equal(t, []time.Duration{want.Took, want.Stale, want.Length, want.Stalled},
					[]time.Duration{got.Took, got.Stale, got.Length, got.Stalled})
			}
		})
	}
}

func TestLimitBeyondTheMeasurementDecidesOnlyWhetherItIsMet(t *testing.T) {
	const longest = 2 * time.Minute
	measureBriefly := func(w *harness.World, i *harness.Injection) { i.Measure(w.Cluster("alpha"), longest) }
	stalls := func(since time.Duration) bool { return since < 3*time.Minute }

	want := bench.Of(stallCase{stalls: stalls, body: measureBriefly}.run(t))
	require.Negative(t, want.Took)
	for limit, isMet := range map[time.Duration]bool{150 * time.Second: false, 4 * time.Minute: true} {
		got := bench.Of(stallCase{stalls: stalls, body: measureBriefly, within: harness.Limits{Any: limit}}.run(t))
		require.Equal(t, isMet, got.Tolerated, limit)
		require.Equal(t, []time.Duration{want.Took, want.Stale, want.Length}, []time.Duration{got.Took, got.Stale, got.Length})
	}
}

func TestShortFaultDuringStallsIsNoted(t *testing.T) {
	sleep := func(w *harness.World, _ *harness.Injection) { w.Sleep(19 * time.Second) }
	r := stallCase{stalls: limpsUntil(time.Hour), body: sleep}.run(t)
	require.Contains(t, r.String(), "not tested: failover, since DropProgress ended after 19s, before the failover bound of ")
	require.Contains(t, r.String(), "still stalling; keep the fault for ")

	r = stallCase{stalls: limpsUntil(time.Hour), body: sleep, builtIn: true}.run(t)
	notes := fmt.Sprint(r.Skipped())
	require.Contains(t, notes, "failover, since DropProgress ended after 19s")
	require.NotContains(t, notes, "keep the fault", "the user cannot change a built-in scenario")

	r = stallCase{stalls: limpsUntil(6 * time.Second), body: sleep}.run(t)
	require.NotContains(t, r.String(), "not tested")
}

// The benchmark injects its fault within 21 s of the start. The view stalls from 33 s to 38 s, when it has long seemed recovered. A single
// run of the benchmark must still count that stall in the recovery time.
func TestBenchFindsLateRelapseInFirstSeed(t *testing.T) {
	testutil.SkipIfShort(t)
	candidate := counters.Watching()
	candidate.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		started := time.Now()
		return counters.Watch(ctx, client, func(v harness.View) {
			if age := time.Since(started); age < 33*time.Second || age > 38*time.Second {
				publish(v)
			}
		})
	}}.New

	harmless := bench.Case{Name: "harmless", Fault: "DropProgress(alpha/leader)"}
	m := bench.Measure(t.Context(), virtual.New(t, 1), harmless, candidate, bench.Options{Seed: 1})
	require.Empty(t, m.Failure)
	require.Greater(t, m.Took, m.Bound)
}

func TestSlowPassNamesTheLimitThatFailsIt(t *testing.T) {
	stallsFor := func(length time.Duration) func(time.Duration) bool {
		return func(since time.Duration) bool { return since < length }
	}

	slow := stallCase{stalls: stallsFor(time.Minute)}.run(t)
	require.Equal(t, record.Passed, slow.Outcome, slow.String())
	note := report.Problems([]*harness.Result{slow, slow})
	require.Equal(t, 1, strings.Count(note, `{"DropProgress": 30 * time.Second}`), note)

	advised := harness.Limits{Of: map[string]time.Duration{"DropProgress": 30 * time.Second}}
	require.Equal(t, record.Failed, stallCase{stalls: stallsFor(time.Minute), within: advised}.run(t).Outcome)
	require.Empty(t, report.Problems([]*harness.Result{stallCase{stalls: stallsFor(20 * time.Second)}.run(t)}))
}

func TestShortFaultIsTheOneThatBeganTheStall(t *testing.T) {
	overlap := func(w *harness.World, _ *harness.Injection) {
		w.Sleep(5 * time.Second)
		slow := w.Inject(fault.SlowDisk(w.Cluster("alpha").Leader(), time.Millisecond))
		w.Sleep(5 * time.Second)
		slow.Heal()
		w.Sleep(5 * time.Second)
	}
	r := stallCase{stalls: func(time.Duration) bool { return true }, body: overlap}.run(t)
	require.Contains(t, r.String(), "failover, since DropProgress ended after 15s")
}
