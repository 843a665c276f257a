package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

func blackholeMembers(w *harness.World, c *harness.Cluster) (last *harness.Injection) {
	for _, m := range c.Members() {
		last = w.Inject(fault.Blackhole(m))
	}
	return last
}

func TestRequirementsAfterOutageAreTried(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, requirement := range map[string]func(*harness.World, *harness.Injection){
		"fresh":    func(w *harness.World, _ *harness.Injection) { w.RequireFresh(w.Cluster("alpha")) },
		"recovery": func(w *harness.World, i *harness.Injection) { i.RequireRecovery(w.Cluster("alpha")) },
	} {
		t.Run(name, func(t *testing.T) {
			var last record.RequirementResult
			r := execute(t, oneMember, scenarios.Reference(), func(w *harness.World) {
				w.StartManager()
				outage := blackholeMembers(w, w.Cluster("alpha"))
				w.Sleep(w.Bounds().FaultEstimate())
				outage.Heal()
				requirement(w, outage)

				checks := w.Snapshot().Requirements
				last = checks[len(checks)-1]
			})
			require.Equal(t, record.Passed, r.Outcome, r.String())
			require.Equal(t, name, last.Check)
			require.Equal(t, record.Passed, last.Outcome, last.Evidence)
		})
	}
}

// The watch survives the blackhole, so the view catches up right after the heal, before the workload's next update. Measure must still wait
// for that update, because only a new update shows a recovery.
func TestMeasureAfterOutageAwaitsNewUpdate(t *testing.T) {
	testutil.SkipIfShort(t)
	var recovered bool
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		w.StartManager()
		outage := blackholeMembers(w, w.Cluster("alpha"))
		w.Sleep(4*w.Timing().RequestTimeout + w.Timing().Load/4)
		outage.Heal()

		ended := w.Elapsed()
		outage.Measure(w.Cluster("alpha"), time.Minute)
		_, recovered = w.Snapshot().Recovery("alpha", ended)
	}}
	timing := bound.Production()
	timing.Stay = 0 // as in package bench, the run does not linger after the view has recovered

	r := harness.Execute(t.Context(), virtual.New(t, 1), s, plain(), harness.Options{Seed: 1, Timing: &timing})
	require.True(t, recovered, r.String())
}

func TestRequirementsDuringOutageAreNotTested(t *testing.T) {
	testutil.Long(t)
	for name, test := range map[string]struct{ noticed, paused bool }{
		"reports not tested if the outage has only just begun":           {},
		"reports not tested if the outage has lasted a while":            {noticed: true},
		"reports not tested if the workload is paused during the outage": {noticed: true, paused: true},
	} {
		t.Run(name, func(t *testing.T) {
			var held time.Duration
			r := execute(t, threeMembers, scenarios.Reference(), func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager()
				if test.paused {
					defer alpha.PauseLoad()()
				}
				outage := blackholeMembers(w, alpha)
				if test.noticed {
					w.Sleep(w.Bounds().FaultEstimate())
				}

				began := w.Elapsed()
				outage.RequireRecovery(alpha)
				held = w.Elapsed() - began
				w.RequireFresh(alpha)
				outage.RequireCalm("alpha")
			})
			require.Equal(t, record.Passed, r.Outcome, r.String())
			require.GreaterOrEqual(t, held, r.Record.Bounds().Round())
			for _, property := range []string{"recovers", "is fresh", "stays fresh"} {
				require.Contains(t, r.String(), "not tested: whether the view of alpha "+property)
			}
		})
	}
}

func TestPasswordChangedMeasuresRecovery(t *testing.T) {
	testutil.Long(t)
	s, err := scenarios.Find("password-changed")
	require.NoError(t, err)

	r := execute(t, s.Clusters, scenarios.Reference(), s.Body)
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Positive(t, r.Recovery)
	require.NotContains(t, r.String(), "not tested")
}
