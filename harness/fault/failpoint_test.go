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
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

const (
	ownPoint = "example.com/shop/point"
	hang     = `return("hang")`
)

// ownPointValue evaluates the failpoint ownPoint, as a user's own code would. It returns nil if the failpoint is disabled.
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

	faults := r.Record.Disruptions("alpha").Faults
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

		for _, wrong := range []struct{ path, terms, want string }{
			{"beta/m1/apply", hang, "want stormwatch/alpha/MEMBER/POINT"},
			{"2/alpha/m1/apply", hang, "want stormwatch/alpha/MEMBER/POINT"},
			{"alpha/m1", hang, "want stormwatch/alpha/MEMBER/POINT"},
			{"alpha/laeder/apply", hang, "neither a member's name, such as m1, nor one of the roles"},
			{"alpha/m1/wal-svae", hang, "the nearest: wal-save"},
			{"alpha/m1/peer-send/m1", hang, `has no point "peer-send/m1"`},
			{"alpha/m1/peer-send/leader", hang, `has no point "peer-send/leader"`},
			{"alpha/m1/apply", "return(true)", "drop means nothing at apply, which understands [delay hang]"},
			{"alpha/m1/apply", "return(hang)", "with the double quotes"},
			{"alpha/m1/apply", "sleep(10)", "sleep and pause are not allowed"},
			{"alpha/m1/apply", "off", "have no effect"},
		} {
			assertRejected(fault.Failpoint(alpha, "stormwatch/"+wrong.path, wrong.terms), wrong.want)
		}

		_, err := w.Begin(fault.Failpoint(alpha, "stormwatch/alpha/m2/apply", hang))
		assert.ErrorContains(t, err, `no member "m2"`)
		_, err = w.Begin(fault.Failpoint(alpha, "stormwatch/alpha/m1/peer-send/m2", hang))
		assert.ErrorContains(t, err, `has no point "peer-send/m2"`)
	})

	require.Empty(t, r.Record.Faults)
}

func TestProgramGetsOnlyMemberFailpoints(t *testing.T) {
	testutil.SkipIfShort(t)
	s := harness.Scenario{Name: "failpoint", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.Inject(fault.Failpoint(w.Cluster("alpha"), "stormwatch/alpha/m1/watch-event", hang))
		w.Inject(fault.Failpoint(w.Cluster("alpha"), ownPoint, "return"))
	}}
	program := harness.Exec{Command: "echo {alpha}", Workloads: scenarios.Workloads()}

	r := harness.Execute(t.Context(), embedded.Engine{}, s, program.Candidate(), harness.Options{})
	require.Len(t, r.Record.Faults, 1)
	require.Equal(t, record.Skipped, r.Outcome)
	require.Contains(t, r.Cause, "the client is a separate program")
}

func TestMemberFailpointMatchesBuiltInFault(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, same := range []struct{ builtIn, point, terms string }{
		{"HangDisk(alpha/m1)", "wal-save", hang},
		{"FailDisk(alpha/m1)", "wal-save", `return("fail")`},
		{"SlowDisk(alpha/m1, 250ms)", "wal-save", "return(250)"},
		{"DropProgress(alpha/m1)", "progress-response", "return(true)"},
		{"DropAnswer(alpha/m1, Txn)", "unary/Txn", `return("drop")`},
	} {
		t.Run(same.builtIn, func(t *testing.T) {
			builtIn, err := fault.Parse(same.builtIn)
			require.NoError(t, err)

			r := inVirtualWorld(t, func(w *harness.World, alpha *harness.Cluster) {
				for _, f := range []fault.Fault{builtIn, fault.Failpoint(alpha, "stormwatch/alpha/leader/"+same.point, same.terms)} {
					injected := w.Inject(f)
					w.Sleep(time.Second)
					injected.Heal()
					w.RequireFresh(alpha)
				}
				assert.True(t, alpha.Member("m1").Status().Up)
			})

			require.Len(t, r.Record.Faults, 2)
			want, got := r.Record.Faults[0], r.Record.Faults[1]
			require.Equal(t, "Failpoint(alpha, stormwatch/alpha/m1/"+same.point+", "+same.terms+")", got.Text)
			require.Equal(t, "under a failpoint", got.Word)
			require.Equal(t, want.Scope, got.Scope)
			require.Equal(t, want.On, got.On)
			require.Equal(t, want.Bound, got.Bound)
			require.Greater(t, got.To, got.From)
		})
	}
}

func TestMemberFailpointStaysInItsRun(t *testing.T) {
	firstRun := point.NewBoard(time.Second, nil)
	defer firstRun.Close()
	const path, terms = "stormwatch/alpha/m1/watch-event", `2*return(100)->30%return("20ms+5ms")`

	r := inVirtualWorld(t, func(w *harness.World, alpha *harness.Cluster) {
		const ownPath = "stormwatch/2/alpha/m1/watch-event"
		delay := w.Inject(fault.Failpoint(alpha, path, terms))
		got, _ := failpoint.Status(ownPath)
		assert.Equal(t, terms, got)
		assert.False(t, firstRun.On(path))
		assert.NoError(t, w.FollowOutside())

		delay.Heal()
		_, off := failpoint.Status(ownPath)
		assert.Error(t, off)
	})
	require.Len(t, r.Record.Faults, 1)
}

func TestScheduleWatchesTheFailpointsMember(t *testing.T) {
	s, err := schedule.Parse(`5s for 1s Failpoint(alpha, stormwatch/alpha/follower/watch-event, 30%return("250ms+50ms"))`)
	require.NoError(t, err)
	require.Equal(t, []harness.Ref{{Cluster: "alpha", Member: harness.RoleFollower}}, s.Watch)
}
