package check

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestRecoveryWithoutProofIsNotTested(t *testing.T) {
	// deliverAt makes the manager one without a view, which is judged by what etcd delivers to it. Its only delivery is one read of all
	// keys at the given time.
	deliverAt := func(at time.Duration) func(*record.Record) {
		return func(r *record.Record) {
			r.Viewless = true
			read := delivery.Update{Range: delivery.Range{End: "\x00"}, At: at, Revision: 1}
			r.Deliveries = map[string]*delivery.Log{"alpha": {Updates: []delivery.Update{read}}}
		}
	}
	stopCommits := func(r *record.Record) {
		r.Commits = slices.DeleteFunc(r.Commits, func(c record.Commit) bool { return c.At > 20*s })
		r.Views = slices.DeleteFunc(r.Views, func(v record.View) bool { return v.At > 20*s })
	}

	// The fault begins at 20 s, and the scenario stops waiting for a recovery at 60 s, when it heals the fault.
	for name, c := range map[string]struct {
		change func(*record.Record)
		want   record.Outcome
	}{
		"passes with a delivery during the fault":          {deliverAt(30 * s), record.Passed},
		"not tested with a delivery only before the fault": {deliverAt(10 * s), record.Skipped},
		"not tested with a delivery only after the wait":   {deliverAt(70 * s), record.Skipped},
		"not tested with a delivery caused by the heal":    {deliverAt(60 * s), record.Skipped},
		"not tested if nothing is committed":               {stopCommits, record.Skipped},
	} {
		t.Run(name, func(t *testing.T) {
			r := recordWithSilences()
			c.change(r)
			e := JudgeRequirement(r, untilHeal(r, runstate.Recovery))

			require.Equal(t, c.want, e.Outcome, e.Evidence)
			if c.want == record.Skipped {
				require.Equal(t, rule.Untested, e.Rule)
				require.Zero(t, e.Bound, "the result must have no recovery time")
			}
		})
	}
}

// The fault ends by itself at 59.2 s, and the view catches up at 59.5 s. Only an update that begins after the fault can prove a recovery,
// and none begins before the scenario stops waiting at 60 s.
func TestCatchingUpAfterAFaultProvesNothingYet(t *testing.T) {
	r := recordWithSilences(record.Silence{From: 55 * s, To: 59*s + 500*time.Millisecond})
	r.Faults[0].From = 55 * s
	r.Faults[0].To = 59*s + 200*time.Millisecond
	q := untilHeal(r, runstate.Recovery)
	q.Fault.From, q.Fault.Active = 55*s, 55*s

	reading := Stopwatch(r, q)
	require.False(t, reading.IsFresh())
	require.False(t, reading.IsOverdue())
	require.True(t, reading.IsUntested())
}

// The fault begins at 20.8 s, the view shows a new update at 21 s, and the fault ends at 21.1 s. The next update is committed at 22 s.
func TestFaultThatEndsAfterTheRecovery(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		requirement runstate.Requirement
		stalls      []record.Silence
		want        time.Duration
	}{
		"a scenario reports the longer wait for an update after the end": {requirement: runstate.Recovery, want: 900 * ms},
		"a benchmark reports the recovery from the fault's start":        {requirement: runstate.Measured, want: 200 * ms},
		"a benchmark reports a stall that follows the fault's end": {
			requirement: runstate.Measured, stalls: []record.Silence{{From: 21100 * ms, To: 26 * s}}, want: 5200 * ms,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := recordWithSilences(c.stalls...)
			r.Faults[0].From = 20800 * ms
			r.Faults[0].To = 21100 * ms
			q := untilHeal(r, c.requirement)
			q.Fault.From, q.Fault.Active = 20800*ms, 20800*ms

			require.Equal(t, c.want, Stopwatch(r, q).Took)
		})
	}
}

// The view loses an entry from 21 s to 24 s. At 59 s it rightly removes the entry, but the deletion is recorded only after the wait has
// ended at 60 s.
func TestDeletionThatIsRecordedLateIsNoStall(t *testing.T) {
	entry := record.Subject{Name: "entry"}
	r := recordWithSilences()
	r.Commits = append(r.Commits,
		record.Commit{Begun: 10 * s, At: 10 * s, Cluster: "alpha", Subject: entry, Value: "v"},
		record.Commit{Begun: 59 * s, At: 62 * s, Cluster: "alpha", Subject: entry})
	for at, value := range map[time.Duration]string{10 * s: "v", 21 * s: "", 24 * s: "v", 59 * s: ""} {
		r.Views = append(r.Views, record.View{At: at, Cluster: "alpha", Changes: []record.Change{{Subject: entry, Value: value}}})
	}
	slices.SortStableFunc(r.Commits, func(a, b record.Commit) int { return cmp.Compare(a.At, b.At) })
	slices.SortStableFunc(r.Views, func(a, b record.View) int { return cmp.Compare(a.At, b.At) })
	r.Scenario.Requirements = append(r.Scenario.Requirements, untilHeal(r, runstate.Measured))

	results, _ := JudgeRequirements(r)
	require.Len(t, results, 1)
	require.Equal(t, 4*s, results[0].Took, results[0].Evidence)
}
