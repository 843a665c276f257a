package fault_test

import (
	"testing"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

const ownPoint = "example.com/shop/point"

// ownPointValue returns the value that the client would get; nil if the failpoint is off.
func ownPointValue() failpoint.Value {
	value, _ := failpoint.Eval(ownPoint)
	return value
}

func TestFailpointIsAFaultOnItsCluster(t *testing.T) {
	r := inVirtualWorld(t, func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.Failpoint(alpha, ownPoint, "return(true)"))
		assert.Equal(t, true, ownPointValue())
		terms, _ := failpoint.Status(ownPoint)
		assert.Equal(t, "return(true)", terms)
		w.Sleep(time.Second)
	})

	faults := r.Record.Trouble("alpha").Faults
	require.Len(t, faults, 1)
	require.Equal(t, "Failpoint(alpha, example.com/shop/point, return(true))", faults[0].Why)
	require.Equal(t, time.Second, faults[0].To-faults[0].From)
	require.Empty(t, r.Record.FaultsOn("beta"))

	require.Nil(t, ownPointValue(), "the end of the scenario heals it")
	require.NoError(t, failpoint.Disable(ownPoint))
}

func TestFailpointRestoresEarlierTerms(t *testing.T) {
	require.NoError(t, failpoint.Enable(ownPoint, "return(0)"))

	inVirtualWorld(t, func(w *harness.World, alpha *harness.Cluster) {
		first := w.Inject(fault.Failpoint(alpha, ownPoint, "return(1)"))
		second := w.Inject(fault.Failpoint(alpha, ownPoint, "return(2)"))
		third := w.Inject(fault.Failpoint(alpha, ownPoint, "return(3)"))

		first.Heal()
		assert.Equal(t, 3, ownPointValue())
		third.Heal()
		assert.Equal(t, 2, ownPointValue())
		second.Heal()
		assert.Equal(t, 0, ownPointValue())
	})

	require.Equal(t, 0, ownPointValue())
	require.NoError(t, failpoint.Disable(ownPoint), "it works outside the bubble")
}

func TestFailpointTermsSurviveASchedule(t *testing.T) {
	inVirtualWorld(t, func(w *harness.World, alpha *harness.Cluster) {
		for terms, want := range map[string]failpoint.Value{
			"return":                         struct{}{},
			"100%2*return(-7)->off":          -7,
			`return("a,  b; for #1 -> (c)")`: "a,  b; for #1 -> (c)",
		} {
			f := fault.Failpoint(alpha, ownPoint, terms)
			s, err := schedule.Parse("5s for 1s " + f.String())
			if assert.NoError(t, err) {
				assert.Equal(t, schedule.Inject{Fault: f}, s.Steps[0].Action)
			}

			w.Inject(f)
			assert.Equal(t, want, ownPointValue())
		}
	})
}

func TestFailpointRejectsBadArguments(t *testing.T) {
	r := inVirtualWorld(t, func(w *harness.World, alpha *harness.Cluster) {
		assertRejected := func(f fault.Fault, want string) {
			_, err := w.Begin(f)
			assert.ErrorContains(t, err, want, f)
			_, err = fault.Parse(f.String())
			assert.ErrorContains(t, err, want, f)
		}

		for _, terms := range []string{"", "true", "50%", "return(skip)", "return(true", "return->", "sleep(10)", "pause", "panic"} {
			assertRejected(fault.Failpoint(alpha, ownPoint, terms), "invalid terms")
		}
		assertRejected(fault.Failpoint(alpha, "", "return"), "is not the path of a failpoint")
		assertRejected(fault.Failpoint(alpha, "stormwatch/alpha/m1/apply", "return"), "is a point of a member")
	})

	require.Empty(t, r.Record.Faults)
}

func TestFailpointSkipsASeparateProgram(t *testing.T) {
	testutil.SkipIfShort(t)
	s := harness.Scenario{Name: "failpoint", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.Inject(fault.Failpoint(w.Cluster("alpha"), ownPoint, "return"))
	}}
	program := harness.Exec{Command: "echo {alpha}", Workloads: scenarios.Workloads()}

	r := harness.Run(t, embedded.Engine{}, s, program.Candidate(), harness.Options{})
	require.Equal(t, record.NotAsked, r.Outcome)
	require.Contains(t, r.Cause, "the client is a separate program")
}
