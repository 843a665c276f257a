package diagnosis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// symptomOf returns the symptom text for a failure at 20 s that matches no diagnosis. lines are what the program printed before the
// failure.
func symptomOf(t *testing.T, v record.Verdict, lines ...string) string {
	r := record.Empty()
	r.End, r.Tenures = time.Minute, []record.Tenure{{Cluster: "alpha", To: -1}}
	r.Connections = []delivery.Connection{{Cluster: "alpha", Member: "m1", Closed: -1}}
	r.Faults = []record.Fault{{From: 5 * time.Second, To: -1, Scope: record.Scope{Cluster: "alpha"}}}
	for _, line := range lines {
		r.Notes = append(r.Notes, record.Note{At: 10 * time.Second, Program: 1, Text: line})
	}
	v.Outcome, v.Cluster, v.At = record.Failed, "alpha", 20*time.Second
	verdicts := []record.Verdict{v}
	Apply(r, verdicts)
	require.Empty(t, verdicts[0].Diagnosis)
	return verdicts[0].Symptom
}

func TestSymptomWithoutDiagnosisIsOneSentence(t *testing.T) {
	const stale = "the view of alpha was 9s old, 7s more than allowed: its watch was on m1\nfrom 5.000s to 14.000s it lacked a key"
	until := func(to time.Duration) []record.Violation { return []record.Violation{{From: 20 * time.Second, To: to}} }
	for want, v := range map[string]record.Verdict{
		"Its data went stale, and it recovered after 25 s; the limit is 15 s.": {
			Check: "freshness", Rule: rule.StaleView, Evidence: stale, Violations: until(30 * time.Second),
		},
		"Its data went stale, and it recovered after 35 s; the limit is 15 s.": {
			Check: "freshness", Rule: rule.StaleView, Evidence: stale,
			Violations: append([]record.Violation{{From: 19 * time.Second, To: 20 * time.Second}}, until(40*time.Second)...),
		},
		"Its key was gone, and it did not recover within 55 s; the limit is 15 s.": {
			Check: "own keys", Rule: rule.OwnKeyLate, Evidence: "alpha: details", Violations: until(time.Minute),
		},
		"The view of alpha was 9s old, 7s more than allowed.": {Check: "freshness", Rule: rule.StaleView, Evidence: stale},
		"alpha/m1 closed it.": {Check: "gentleness", Evidence: "alpha: alpha/m1 closed it"},
		"A key went back.":    {Check: "no way back", Evidence: "alpha: a key went back; etcd had another\nat 20.000s m1 led"},
		"":                    {Check: "start", Evidence: "its own error\nand its log"},
	} {
		require.Equal(t, want, symptomOf(t, v))
	}
}

func TestOwnErrorIsQuotedBeforeRetryWarnings(t *testing.T) {
	const retry = `{"level":"warn","logger":"etcd-client","msg":"retrying of unary invoker failed"}`
	v := record.Verdict{Check: "no way back", Evidence: "it went back"}
	for want, lines := range map[string][]string{
		"could not renew the lease": {"started", retry, "could not renew the lease", "another error"},
		"E1226 10:00:00 watch.go":   {retry, "E1226 10:00:00 watch.go:12] watch closed"},
		"ValueError: no":            {retry, "an error", "ValueError: no"},
		`{"level":"warn"`:           {"started", retry},
	} {
		require.Contains(t, symptomOf(t, v, lines...), "It went back.\nIt printed: "+want)
	}
}

func TestLatenessFiguresExplainTheFailure(t *testing.T) {
	const s = time.Second
	type lag struct{ committed, shown time.Duration }
	flapping := []lag{{26 * s, 31 * s}, {41 * s, 45 * s}, {52 * s, 56 * s}}

	for want, c := range map[string]struct {
		healed time.Duration
		lags   []lag
	}{
		"It did not recover within 37 s; the failover bound is 30 s.":     {62 * s, []lag{{26 * s, 99 * s}}},
		"It was stale until the fault ended; the failover bound is 30 s.": {62 * s, []lag{{26 * s, 62 * s}, {63 * s, 63 * s}}},
		"It recovered after 33 s; the failover bound is 30 s.":            {62 * s, []lag{{26 * s, 58 * s}}},
		"It recovered after 30.02 s; the failover bound is 30 s.":         {62 * s, []lag{{26 * s, 55*s + 20*time.Millisecond}}},
		"It had not recovered at the failover bound of 30 s.":             {55*s + 1, []lag{{26 * s, 58 * s}}},

		"It stalled 3 times, for up to 5 s, and recovered after 31 s; the failover bound is 30 s.": {90 * s, flapping},
		"It stalled 3 times, for up to 5 s, and only the fault's end helped, after 37 s; the failover bound is 30 s.": {
			62 * s, append(flapping, lag{63 * s, 63 * s}),
		},
		"It stalled 3 times, for up to 5 s, and was still stalling after 31 s; the failover bound is 30 s.": {
			62 * s, append(flapping, lag{63 * s, 67 * s}, lag{73 * s, 77 * s}),
		},
	} {
		r := record.Empty()
		r.Timing = bound.Production()
		r.Kinds = []record.Kind{{}}
		r.End = 100 * s
		r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
		r.Faults = []record.Fault{
			{From: 25 * s, To: c.healed, Scope: record.Scope{Cluster: "alpha"}, Bound: record.FailoverBound{Recovery: 30 * s}},
		}
		for _, l := range c.lags {
			value := l.committed.String()
			r.Commits = append(r.Commits, record.Commit{Cluster: "alpha", Begun: l.committed, At: l.committed, Value: value})
			r.Views = append(r.Views, record.View{Cluster: "alpha", At: l.shown, Changes: []record.Change{{Value: value}}})
		}

		v := check.JudgeBy(r, check.Freshness{})[0]
		require.Equal(t, want, newFailure(r, v).lateness())
	}
}

// The manager's connection is silent from 10 s until the run ends 900 s later. The symptom must give the whole 900 s.
func TestLongSilenceIsReportedInFull(t *testing.T) {
	const s = time.Second
	r := record.Empty()
	r.Timing = bound.Production()
	r.Kinds = []record.Kind{{}}
	r.End = 910 * s
	r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
	scope := record.ScopeOf("alpha", record.Unreachable|record.Silent, "m1")
	r.Faults = []record.Fault{{Name: "HalfOpen", From: 10 * s, To: -1, On: []string{"m1"}, Scope: scope}}
	r.Connections = []delivery.Connection{{Cluster: "alpha", Member: "m1", Closed: -1, Since: 10 * s}}
	r.Watches = []record.Watch{{Cluster: "alpha", Member: "m1", Closed: -1}}
	r.Commits = []record.Commit{{Cluster: "alpha", Begun: 11 * s, At: 11 * s, Value: "1"}}

	f := newFailure(r, check.JudgeBy(r, check.Freshness{})[0])
	require.Equal(t, "It sent no ping on the silent connection to m1 for 900 s.", findDeadConnection(f))
	require.Equal(t, "It did not recover within 900 s; the failover bound is 11.95 s.", f.lateness())
}

// The first fault lasts from 15 s to 55 s, and the view lacks an update from 16 s on. A second fault during the stall must not change the
// start from which the recovery is measured.
func TestLatenessCoversTheWholeStall(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		from, to time.Duration // the start and the end of the second fault
		shown    time.Duration
		want     string
	}{
		{30 * s, 30 * s, 55 * s, "It was stale until the fault ended; the failover bound is 11.95 s."},
		{30 * s, 30 * s, 50 * s, "It recovered after 35 s; the failover bound is 11.95 s."},
		{30 * s, 32 * s, 99 * s, "It did not recover within 40 s; the failover bound is 11.95 s."},
		{14 * s, 30 * s, 99 * s, "It did not recover within 40 s; the failover bound is 11.95 s."},
	} {
		r := record.Empty()
		r.Timing = bound.Production()
		r.Kinds = []record.Kind{{}}
		r.End = 100 * s
		r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
		scope := record.Scope{Cluster: "alpha"}
		r.Faults = []record.Fault{{From: 15 * s, To: 55 * s, Scope: scope}, {From: c.from, To: c.to, Scope: scope}}
		for at := 16 * s; at < r.End; at += s {
			value := at.String()
			r.Commits = append(r.Commits, record.Commit{Cluster: "alpha", Begun: at, At: at, Value: value})
			r.Views = append(r.Views, record.View{Cluster: "alpha", At: max(at, c.shown), Changes: []record.Change{{Value: value}}})
		}

		v := check.JudgeBy(r, check.Freshness{})[0]
		assert.Equal(t, c.want, newFailure(r, v).lateness(), c)
	}
}

// The view lacks an update from 16 s on, so it exceeds the user limit of 15 s at 31 s. The only fault has ended at 30 s. The symptom must
// give the view's age, and not the time since the fault ended.
func TestStallFromBeforeTheLastChangeIsGivenByAge(t *testing.T) {
	const s = time.Second
	for shown, want := range map[time.Duration]string{
		37 * s:  "It was stale for 21 s; the allowed age is 15 s.",
		200 * s: "It was stale for at least 84 s; the allowed age is 15 s.",
	} {
		r := record.Empty()
		r.Timing = bound.Production()
		r.Timing.Within = 15 * s
		r.Kinds = []record.Kind{{}}
		r.End = 100 * s
		r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
		r.Faults = []record.Fault{{From: 10 * s, To: 30 * s, Scope: record.Scope{Cluster: "alpha"}}}
		r.Commits = []record.Commit{{Cluster: "alpha", Begun: 16 * s, At: 16 * s, Value: "1"}}
		r.Views = []record.View{{Cluster: "alpha", At: shown, Changes: []record.Change{{Value: "1"}}}}

		v := check.JudgeBy(r, check.Freshness{})[0]
		assert.Equal(t, want, newFailure(r, v).lateness())
	}
}

// The view is stale from 16 s to 60 s, and a second fault starts in between. No recovery covers the age that the symptom gives.
func TestStallGivenByAgeIsNoLateRecovery(t *testing.T) {
	const s = time.Second
	r := record.Empty()
	r.Timing = bound.Production()
	r.Kinds = []record.Kind{{}}
	r.End = 100 * s
	r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
	scope := record.Scope{Cluster: "alpha"}
	r.Faults = []record.Fault{{From: 15 * s, To: 70 * s, Scope: scope}, {From: 22 * s, To: 70 * s, Scope: scope}}
	r.Commits = []record.Commit{{Cluster: "alpha", Begun: 16 * s, At: 16 * s, Value: "1"}}
	r.Views = []record.View{{Cluster: "alpha", At: 60 * s, Changes: []record.Change{{Value: "1"}}}}

	v := check.JudgeBy(r, check.Freshness{})[0]
	assert.Contains(t, newFailure(r, v).lateness(), "It was stale for 44 s")
	_, ok := LateRecovery(r, v)
	assert.False(t, ok)
}

// A fault starts at 15 s, and the view lacks every update from shortly before that until 50 s. The steady-state limit is 2 s.
func TestOrdinaryLagAtTheFaultIsNoEarlierStall(t *testing.T) {
	const s = time.Second
	for _, age := range []time.Duration{0, 5 * time.Millisecond, 2 * s} {
		r := record.Empty()
		r.Timing = bound.Production()
		r.Kinds = []record.Kind{{}}
		r.End = 100 * s
		r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
		r.Faults = []record.Fault{{From: 15 * s, To: 55 * s, Scope: record.Scope{Cluster: "alpha"}}}
		for at := 15*s - age; at < r.End; at += s {
			value := at.String()
			r.Commits = append(r.Commits, record.Commit{Cluster: "alpha", Begun: at, At: at, Value: value})
			r.Views = append(r.Views, record.View{Cluster: "alpha", At: max(at, 50*s), Changes: []record.Change{{Value: value}}})
		}

		v := check.JudgeBy(r, check.Freshness{})[0]
		assert.Equal(t, "It recovered after 35 s; the failover bound is 11.95 s.", newFailure(r, v).lateness(), age)
	}
}

func TestStaleViewQuotesItsError(t *testing.T) {
	symptom := func(cleared time.Duration) string {
		r := record.Empty()
		r.End, r.Tenures = time.Minute, []record.Tenure{{Cluster: "alpha", To: -1}}
		r.Connections = []delivery.Connection{{Cluster: "alpha", Member: "m1", Closed: -1}}
		r.Errors = []record.ViewError{{Cluster: "alpha", At: second(10), Text: "sync:\nthe etcd client is closed", Cleared: cleared}}
		verdicts := []record.Verdict{{Check: "freshness", Rule: rule.StaleView, Outcome: record.Failed, Evidence: "old", At: second(20)}}
		Apply(r, verdicts)
		return verdicts[0].Symptom
	}
	require.Equal(t, "Old.\nIts view had the error: sync: the etcd client is closed", symptom(0))
	require.Equal(t, "Old.", symptom(second(15)))
}

// Four own keys go missing. /b returns late, /c and later /a never return, and /d returns in time.
func TestSymptomNamesTheKeyOfItsFinding(t *testing.T) {
	r := record.Empty()
	r.End = time.Minute
	r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
	r.Connections = []delivery.Connection{{Cluster: "alpha", Member: "m1", Closed: -1}}
	r.Faults = []record.Fault{{From: second(5), To: -1, Scope: record.Scope{Cluster: "alpha"}}}
	r.Keys = []record.Keys{
		{Cluster: "alpha", At: second(6), Missing: []string{"/b\n", "/c"}},
		{Cluster: "alpha", At: second(19), Missing: []string{"/a", "/b\n", "/c", "/d"}},
		{Cluster: "alpha", At: second(21), Missing: []string{"/a", "/c"}},
	}

	for finding, want := range map[string]string{"": `Its key "/b\n" was gone`, rule.OwnKeyNotBack: "Its key /c was gone"} {
		verdicts := []record.Verdict{{
			Check: "own keys", Outcome: record.Failed, Rule: rule.OwnKeyLate, Finding: finding, Evidence: "details",
			Cluster: "alpha", At: second(20), Violations: []record.Violation{{From: second(20), To: second(21)}},
		}}
		Apply(r, verdicts)
		require.Contains(t, verdicts[0].Symptom, want)
	}
}
