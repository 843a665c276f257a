package harness

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestWakeupDelaysSumOverWindow(t *testing.T) {
	path := make(wakeupDelays, 8)
	require.Equal(t, time.Second, path.add(time.Second))
	require.Equal(t, time.Second, path.add(-time.Minute), "nothing is early enough to make up for it")
	require.Equal(t, 3*time.Second, path.add(2*time.Second))
	for range len(path) - 2 {
		path.add(0)
	}
	require.Equal(t, 2*time.Second, path.add(0), "the first is forgotten")
}

// failedResult returns the result of a run that has failed the freshness check.
func failedResult() Result {
	return Result{
		Outcome: record.Failed, Record: record.Empty(),
		Verdicts: []record.Verdict{{Check: "freshness", Outcome: record.Failed, Evidence: "stale"}},
	}
}

func TestStallExcusesOnlyUnsuccessfulRuns(t *testing.T) {
	stalled := &StalledError{Late: 2 * time.Second, Slack: time.Second, At: 3 * time.Second, before: record.Empty()}
	const msg = "the machine stalled for 2s at 3.000s, and the limit is 1s"

	failed := failedResult()
	failed.applyStall(stalled)
	require.Equal(t, record.NotJudged, failed.Outcome)
	require.Equal(t, stalled, failed.Stalled)
	require.Equal(t, msg+"; without that, freshness would have failed", failed.Cause)
	require.Empty(t, failed.Failed())

	late := Result{Outcome: record.NotJudged, Cause: "no cluster started"}
	late.applyStall(stalled)
	require.Equal(t, stalled, late.Stalled)
	require.Equal(t, "no cluster started ("+msg+")", late.Cause)

	for _, r := range []Result{
		{Outcome: record.Passed},
		{Outcome: record.Skipped, Cause: "no owners"},
		{Outcome: record.NotJudged, Usage: true, Cause: "two members"},
	} {
		before := r
		before.Stalled = stalled
		r.applyStall(stalled)
		require.Equal(t, before, r)
	}
}

// During a scheduling delay, a view may show an update whose writer gets etcd's response only afterwards. When the part of the run before
// the delay is judged, that update must count as committed, or the view would seem to have invented it.
func TestCommitAcknowledgedAfterStallCounts(t *testing.T) {
	one := Subject{Kind: "counter", Name: "one"}
	recordUntil := func(end time.Duration) *record.Record {
		return &record.Record{
			Run: &record.Run{
				Timing: bound.Compressed(), Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1"}}}, End: end,
				Kinds: []record.Kind{{Name: "counter"}},
			},
			Manager: 1, ManagerClose: -1, ManagerClosed: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
			Views: []record.View{{At: time.Second, Cluster: "alpha", Changes: []record.Change{{Subject: one, Value: "1"}}}},
		}
	}
	r := failedResult()
	r.Record = recordUntil(5 * time.Second)
	r.Record.Commits = []record.Commit{{Begun: time.Second, At: 3 * time.Second, Cluster: "alpha", Subject: one, Value: "1", Revision: 2}}
	r.applyStall(&StalledError{Late: time.Second, Slack: time.Second / 2, At: 2 * time.Second, before: recordUntil(2 * time.Second)})
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
}

func TestKnownFailureDoesNotHideWhatAStallDiscards(t *testing.T) {
	one := Subject{Kind: "counter", Name: "one"}
	// The view shows a value that nobody has written, which is a failure at 1 s.
	recordUntil := func(end time.Duration) *record.Record {
		return &record.Record{
			Run: &record.Run{
				Timing: bound.Compressed(), Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1"}}}, End: end,
				Kinds: []record.Kind{{Name: "counter"}},
			},
			Manager: 1, ManagerClose: -1, ManagerClosed: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
			Views: []record.View{{At: time.Second, Cluster: "alpha", Changes: []record.Change{{Subject: one, Value: "1"}}}},
		}
	}
	leak := []record.Verdict{{Check: "leaks", Outcome: record.Failed}}

	for name, c := range map[string]struct {
		later              []record.Verdict
		isKnown, isStarved bool
		want               record.Outcome
	}{
		"is not judged if a failure follows a known one":      {later: leak, isKnown: true, want: record.NotJudged},
		"is not judged if the control client was starved":     {isKnown: true, isStarved: true, want: record.NotJudged},
		"stays known if nothing else has failed":              {isKnown: true, want: record.Failed},
		"stays failed if the failure before the stall is new": {later: leak, want: record.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			var r Result
			r.judge(recordUntil(2*time.Second), nil)
			var known rank.KnownList
			if c.isKnown {
				known = rank.ParseKnown(r.FailedChecks())
			}
			r.Verdicts = append(r.Verdicts, c.later...)

			r.applyStall(&StalledError{Late: time.Second, At: 3 * time.Second, before: recordUntil(2 * time.Second), starved: c.isStarved})
			require.Equal(t, record.Failed, r.Outcome)
			series := Result{Outcome: record.Failed, Verdicts: r.Failed()[:1], Trials: []*Result{new(r)}}
			series.Verdicts[0].BeforeStall = false // a series lists each problem once, perhaps from another trial

			for _, r := range []*Result{&r, &series} {
				r.Known = known.Mark("", r.Outcome, r.Verdicts)
				r.WithdrawDoubtfulPass()
				require.Equal(t, c.want, r.Outcome, r.String())
				require.Equal(t, c.isKnown && c.want == record.Failed, r.Known)
			}
		})
	}
}

func TestRepeatRetriesOnlyStalledRuns(t *testing.T) {
	runs := 0
	again := func(results ...*Result) *Result {
		runs = 0
		return Repeat(t, func() *Result { runs++; return results[runs-1] })
	}
	stalled, judged := &Result{Outcome: record.NotJudged, Stalled: &StalledError{}}, &Result{Outcome: record.Failed}
	require.Equal(t, judged, again(judged))
	require.Equal(t, 1, runs)
	require.Equal(t, judged, again(stalled, judged))
	require.Equal(t, 2, runs)
	require.Equal(t, stalled, again(stalled, stalled, stalled))
	require.Equal(t, 3, runs)
	passed := &Result{Outcome: record.Passed, Stalled: &StalledError{}}
	require.Equal(t, passed, again(passed), "it has passed all the same")
}

// A delay in the harness itself counts as a scheduling delay. For example, the harness's proxies wait while the record is locked, which
// would make the program under test look slow.
func TestOwnDelayIsStall(t *testing.T) {
	const slack = 100 * time.Millisecond
	for name, delay := range map[string]func(*runstate.Run){
		"reports a scheduling delay if the record is locked for too long": func(r *runstate.Run) {
			r.Recorder.Look(func(*record.Record) { <-time.After(3 * slack) })
		},
		"reports a scheduling delay if harness code calls ReportDelay": func(r *runstate.Run) {
			r.ReportDelay(3 * slack)
			<-time.After(slack)
		},
	} {
		r := runstate.New(t.Context(), "", bound.Compressed(), 0)
		r.Recorder.Given("alpha")
		stop := watchStalls(slack, 0, 8, r)
		delay(r)
		require.NotNil(t, stop(), name)
		r.End()
	}
}

// In virtual time the slack is zero and no goroutine wakes up late, so watchStalls measures nothing.
func TestNoStallDetectionWithoutSlack(t *testing.T) {
	require.Nil(t, watchStalls(0, 0, 8, nil)())
}

func TestShortStallsAddUp(t *testing.T) {
	for stalls, spoiled := range map[int]bool{2: false, 10: true} {
		synctest.Test(t, func(t *testing.T) {
			r := runstate.New(t.Context(), "", bound.Compressed(), 0)
			defer r.End()
			r.Recorder.Given("alpha")
			stop := watchStalls(time.Second/2, 7*time.Second, 8, r)
			for range stalls {
				r.ReportDelay(time.Second)
				time.Sleep(time.Second)
			}
			require.Equal(t, spoiled, stop() != nil)
		})
	}
}
