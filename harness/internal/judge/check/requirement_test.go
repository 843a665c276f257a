package check

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

const s = time.Second

// recordWithSilences returns a run of 100 s with one update per second. A fault with a failover bound of 8 s lasts from 20 s to 60 s. The
// view shows each update at once, except during the given stalls. The idle timeout is 10 s.
func recordWithSilences(stalls ...record.Silence) *record.Record {
	timing := bound.Production()
	timing.IdleTimeout = 10 * s
	r := &record.Record{
		Run: &record.Run{
			Timing: timing, End: 100 * s,
			Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2", "m3"}}},
			Leaders:  []record.Leader{{Cluster: "alpha", Member: "m1"}},
			Faults: []record.Fault{{
				Name: "HangDisk", Text: "HangDisk(alpha/m1)", Scope: record.ScopeOf("alpha", 0, "m1"), From: 20 * s, To: 60 * s,
				Bound: record.FailoverBound{Name: "hung leader", Recovery: 8 * s},
			}},
		},
		Manager: 1, ManagerClose: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
	}

	for i := 1; i < 100; i++ {
		at := time.Duration(i) * s
		change := record.Change{Subject: record.Subject{Name: "counter"}, Value: strconv.Itoa(i)}
		r.Commits = append(r.Commits, record.Commit{Begun: at, At: at, Cluster: "alpha", Subject: change.Subject, Value: change.Value})

		shown := at
		for _, stall := range stalls {
			if stall.From < at && at < stall.To {
				shown = stall.To
			}
		}
		r.Views = append(r.Views, record.View{At: shown, Cluster: "alpha", Changes: []record.Change{change}})
	}
	return r
}

// untilHeal returns the named requirement as a scenario would have recorded it, had it waited from the start of the fault at 20 s until
// just before the heal at 60 s.
func untilHeal(r *record.Record, name runstate.Requirement) requirement.Requirement {
	const at = 60 * s
	then := new(*r)
	then.Run = new(*r.Run)
	then.End = at
	then.Commits = slices.DeleteFunc(slices.Clone(r.Commits), func(c record.Commit) bool { return c.At >= at })
	then.Views = slices.DeleteFunc(slices.Clone(r.Views), func(v record.View) bool { return v.At >= at })
	then.Leaders = slices.DeleteFunc(slices.Clone(r.Leaders), func(l record.Leader) bool { return l.At >= at })
	then.Errors = slices.DeleteFunc(slices.Clone(r.Errors), func(e record.ViewError) bool { return e.At >= at })

	fault := requirement.Fault{Text: r.Faults[0].Text, From: 20 * s, Active: 20 * s}
	q := requirement.Requirement{Name: name.String(), Cluster: "alpha", Fault: fault, Deadline: 28 * s, Since: 20 * s, Check: -1}
	EndWait(&q, then)
	return q
}

func TestRecoveryIsComparedWithItsBound(t *testing.T) {
	for _, c := range []struct {
		name     string
		stalls   []record.Silence
		outcome  record.Outcome
		evidence string
	}{
		{
			"passes if the view recovers exactly at the bound",
			[]record.Silence{{From: 20 * s, To: 28 * s}},
			record.Passed, "fresh again after 8.000s of 8.000s allowed",
		},
		{
			"fails if the view recovers 1 s after the bound",
			[]record.Silence{{From: 20 * s, To: 29 * s}},
			runstate.Missed, "stayed fresh only after 9.000s, allowed 8.000s",
		},
		{
			"fails if the view recovers only when the fault is healed",
			[]record.Silence{{From: 20 * s, To: 60 * s}},
			runstate.Missed, "not fresh again within 8.000s: at 60.000s",
		},
		{
			"passes if the view recovers in time and stalls again only after the heal",
			[]record.Silence{{From: 20 * s, To: 25 * s}, {From: 61 * s, To: 99 * s}},
			record.Passed, "after 5.000s",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := recordWithSilences(c.stalls...)
			e := JudgeRequirement(r, untilHeal(r, runstate.Recovery))
			require.Equal(t, c.outcome, e.Outcome, e.Evidence)
			require.Contains(t, e.Evidence, c.evidence)
			require.Equal(t, record.Skipped, JudgeRequirement(r, untilHeal(r, runstate.Measured)).Outcome)
			require.Equal(t, recordWithSilences(c.stalls...), r, "the record was changed")
		})
	}
}

func TestCalmAndSteadyEndWithTheirWait(t *testing.T) {
	for at, want := range map[time.Duration]record.Outcome{40 * s: runstate.Missed, 80 * s: record.Passed} {
		r := recordWithSilences(record.Silence{From: at, To: at + 5*s})
		r.Leaders = append(r.Leaders, record.Leader{At: at, Cluster: "alpha", Member: "m2"})
		require.Equal(t, want, JudgeRequirement(r, untilHeal(r, runstate.Calm)).Outcome, "a stall at %v", at)
		require.Equal(t, want, JudgeRequirement(r, untilHeal(r, runstate.Steady)).Outcome, "an election at %v", at)
	}
}

func TestIdleTimeoutNeedsReportAfterSilence(t *testing.T) {
	silentUntil := func(to time.Duration) []record.Watch {
		silences := []record.Silence{{From: 20 * s, To: to}}
		return []record.Watch{{Cluster: "alpha", Member: "m1", Last: 99 * s, Closed: -1, Silences: silences}}
	}
	movedAt := func(at time.Duration) []record.Watch {
		return []record.Watch{
			{Cluster: "alpha", Member: "m1", Last: 20 * s, Closed: at},
			{Cluster: "alpha", Member: "m2", Opened: at, Last: 99 * s, Closed: -1},
		}
	}
	reportAt := func(at time.Duration) []record.ViewError {
		return []record.ViewError{{At: at, Cluster: "alpha", Idle: 10 * s}}
	}
	other := []record.ViewError{{At: 30 * s, Cluster: "alpha", Text: "no progress"}}

	for _, c := range []struct {
		name     string
		watches  []record.Watch
		errors   []record.ViewError
		outcome  record.Outcome
		evidence string
	}{
		{
			"passes if the manager reports the timeout after 10 s of silence",
			movedAt(30 * s), reportAt(30 * s), record.Passed, "reported on alpha after 10.000s of silence, with 10s declared",
		},
		{
			"fails if the manager moves its watch after 10 s without a report",
			movedAt(30 * s), nil, runstate.Missed, "after 10.000s of silence",
		},
		{
			"is skipped if the manager moves its watch before the timeout",
			movedAt(29 * s), nil, record.Skipped, "left the silent member before",
		},
		{
			"fails if the manager reports an error that is not marked as an idle timeout",
			movedAt(30 * s), other, runstate.Missed, "no idle timeout fired",
		},
		{
			"fails if the report comes only after the scenario has stopped waiting",
			silentUntil(70 * s), reportAt(61 * s), runstate.Missed, "after 40.000s of silence",
		},
		{
			"is skipped if the silence is shorter than the timeout",
			silentUntil(29 * s), nil, record.Skipped, "kept the watches on alpha busy",
		},
		{
			"is skipped if the manager reports another error during a short silence and keeps its watch",
			silentUntil(29 * s), other, record.Skipped, "call PauseLoad",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := recordWithSilences()
			r.Watches = c.watches
			r.Errors = c.errors
			e := JudgeRequirement(r, untilHeal(r, runstate.IdleTimeoutReported))
			require.Equal(t, c.outcome, e.Outcome, e.Evidence)
			require.Contains(t, e.Evidence, c.evidence)
		})
	}
}

func TestOnlyOlderRecordsKeepTheirVerdicts(t *testing.T) {
	r := recordWithSilences(record.Silence{From: 20 * s, To: 29 * s})
	r.Requirements = []record.RequirementResult{runstate.NewRequirement(runstate.Recovery, "alpha", record.Passed, "as stored")}
	checks, _ := JudgeRequirements(r)
	require.Equal(t, r.Requirements, checks)

	q := untilHeal(r, runstate.Recovery)
	q.Check = 0
	r.Scenario.Requirements = []requirement.Requirement{q}
	checks, _ = JudgeRequirements(r)
	require.Len(t, checks, 1)
	require.Equal(t, runstate.Missed, checks[0].Outcome)
}
