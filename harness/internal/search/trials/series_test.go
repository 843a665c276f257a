package trials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

var needsLeader = trial.Baseline{Least: trial.State{{Fact: trial.Leaders}: 1}}

func notJudged(cause error) *Result {
	return &Result{Outcome: record.NotJudged, Cause: cause.Error(), Record: record.Empty()}
}

var errStalled = errors.New("the machine stalled")

// scriptedResult returns a fake result of a run. word selects the outcome, such as "pass", "fail" or "crash". An unknown word gives a run
// without a verdict.
func scriptedResult(word string) *Result {
	r := notJudged(errors.New(word))
	r.Record.Trial = &trial.Record{Baseline: needsLeader, From: time.Second, Limit: time.Minute}

	switch word {
	case "pass":
		r.Outcome = record.Passed
	case "empty-pass":
		r.Outcome = record.Passed
		r.Record.Trial.Baseline = trial.Baseline{}
	case "fail":
		r.Outcome = record.Failed
		r.Record.Trial.Samples = []trial.Sample{{At: time.Second}}
		r.Verdicts = []record.Verdict{{Check: "recovery", Outcome: record.Failed, Rule: rule.NotBack, Evidence: "no leader"}}
	case "crash":
		r.Outcome = record.Failed
		r.Verdicts = []record.Verdict{{Check: "no crash", Outcome: record.Failed, Evidence: "it crashed"}}
	case "miss":
		r.Outcome = record.Skipped
	case "stalled-miss":
		r.Outcome = record.Skipped
		r.Stalled = errStalled
	}

	return r
}

// scriptedSeries returns a series of n trials with fake runs. For each run with a fault, outcome returns the word that is passed to
// scriptedResult.
func scriptedSeries(ctx context.Context, n int, outcome func(Scenario) string) *series {
	clusters := []engine.Spec{{Name: "alpha", Members: 1}}

	healthy := Profile{Setup: &managers.Setup{}, Baseline: needsLeader}
	for i := range n {
		kind := request.Kind{Method: "Put", Key: strings.Repeat("/a", i+1)}
		healthy.Sites = append(healthy.Sites, trial.Site{Cluster: "alpha", Manager: 1, Kind: kind, Startup: true})
	}

	c := SeriesConfig{MaxTrials: n, Host: OwnHost(), NotJudged: notJudged}
	c.Scenario = Scenario{Clusters: clusters, Run: func(_ string, clusters []engine.Spec, _ *Run) *Result {
		return scriptedResult(outcome(Scenario{Clusters: clusters}))
	}}
	c.Trials = func(string) (Scenario, error) { return c.Scenario, nil }
	c.RunWithoutFault = func(_ string, _ []engine.Spec, t *Run) *Result {
		if t.Healthy {
			*t.Profile = healthy
		}
		return scriptedResult("pass")
	}

	return &series{SeriesConfig: c, ctx: ctx, atOnce: 1}
}

func TestOutcomesOfTrials(t *testing.T) {
	const (
		passed   = record.Passed
		failed   = record.Failed
		skipped  = record.Skipped
		unjudged = record.NotJudged
	)
	type outcomes = []record.Outcome

	// script lists the outcome of each run in order, as words for scriptedResult. The prefix "3:" means that the run must have three
	// members. The first word "virtual" selects virtual time. If trials is nil, the series runs one saved schedule instead of generated
	// trials.
	for _, c := range []struct {
		script string
		trials outcomes
		want   record.Outcome
		text   string
	}{
		{"pass pass", outcomes{passed, passed}, passed, "2 trials passed, 0 failed"},
		{"miss pass", outcomes{skipped, passed}, passed, "tested nothing: startup; RefuseRequest(alpha, 1, Put:/a): miss"},
		{"miss miss", outcomes{skipped, skipped}, skipped, "miss"},
		{"stall pass stall pass", outcomes{passed, passed}, passed, "2 trials passed"},
		{"pass stall stall stall", outcomes{passed, unjudged}, unjudged, "1 of 2 trials got no verdict: stall"},
		{"stalled-miss pass fail 3:fail", outcomes{failed, passed}, failed, "schedule: cluster alpha 3; trial startup"},
		{"stall fail 3:fail stall stall", outcomes{unjudged, failed}, failed, "no leader"},
		{"fail 3:pass fail", outcomes{passed}, passed, "passed with three members, but not with one: no leader"},
		{"fail 3:stall 3:fail", outcomes{failed}, failed, "no leader"},
		{"fail 3:miss 3:miss 3:miss", outcomes{unjudged}, unjudged, "failed once (no leader), which could not be confirmed"},
		{"fail 3:empty-pass 3:fail", outcomes{failed}, failed, "no leader"},
		{"fail 3:crash 3:crash", outcomes{failed}, failed, "it crashed"},
		{"fail 3:pass pass 3:pass pass 3:pass pass", outcomes{unjudged}, unjudged, "it failed once, and not again"},
		{"virtual fail 3:pass pass", outcomes{failed}, failed, "no leader"},
		{"virtual fail 3:crash 3:pass", outcomes{failed}, failed, "it crashed"},
		{"fail 3:fail interrupt", outcomes{failed, unjudged, unjudged}, failed, "no leader"},
		{"pass fail 3:interrupt", outcomes{passed, unjudged}, unjudged, "interrupted"},
		{"fail fail", nil, failed, "no leader"},
		{"fail pass pass pass", nil, unjudged, "it failed once, and not again"},
		{"fail pass fail", nil, failed, "no leader"},
		{"virtual fail pass", nil, failed, "no leader"},
		{"fail stall stall stall", nil, unjudged, "could not be confirmed: stall"},
	} {
		t.Run(c.script, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()

			words, isVirtual := strings.CutPrefix(c.script, "virtual ")
			script := strings.Fields(words)
			s := scriptedSeries(ctx, len(c.trials), func(one Scenario) string {
				require.NotEmpty(t, script, "one run too many")
				word, large := strings.CutPrefix(script[0], "3:")
				script = script[1:]

				require.Equal(t, large, one.Clusters[0].Members == 3)
				if word == "interrupt" {
					interrupt()
				}
				return word
			})
			s.Virtual = isVirtual
			if c.trials == nil {
				s.Trials = nil
			}

			r := s.execute()
			require.Empty(t, script)
			require.Equal(t, c.want, r.Outcome, r)
			text := r.Cause
			for _, v := range r.Verdicts {
				text += v.Evidence + "\nschedule: " + v.Trial + "\n"
			}
			require.Contains(t, text, c.text)
			unconfirmed := cmp.Or(append(r.Trials, r)...).Unconfirmed
			require.Equal(t, c.text == "it failed once, and not again", len(unconfirmed) > 0)

			var got outcomes
			for _, one := range r.Trials {
				got = append(got, one.Outcome)
			}
			require.Equal(t, c.trials, got)
		})
	}
}

func TestHostStopsSeriesAtAFailure(t *testing.T) {
	script := strings.Fields("pass fail fail crash crash")
	s := scriptedSeries(t.Context(), 6, func(Scenario) string {
		require.NotEmpty(t, script, "one run too many")
		word := script[0]
		script = script[1:]
		return word
	})
	s.Host.StopsAt = func(failure record.Verdict) bool { return failure.Check == "no crash" }

	r := s.execute()
	require.Equal(t, record.Failed, r.Outcome)
	require.Len(t, r.Trials, 3, "the first failure is accepted, and the second stops the series")
}

func TestUnjudgedTrialsRepeatWithFewerAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		startsBySecond := make([]int, 10)
		began := time.Now()

		s := scriptedSeries(t.Context(), 8, func(Scenario) string {
			mu.Lock()
			startsBySecond[time.Since(began)/time.Second]++
			mu.Unlock()

			time.Sleep(time.Second)
			return "stall"
		})
		s.atOnce = trialsAtOnce

		require.Equal(t, record.NotJudged, s.execute().Outcome)
		require.Equal(t, []int{4, 4, 2, 2, 2, 2, 1, 1, 1, 0}, startsBySecond)
	})
}

func TestFailureIsAnnouncedOnceConfirmed(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	var linesBeforeRun []int
	s := scriptedSeries(t.Context(), 2, func(Scenario) string {
		linesBeforeRun = append(linesBeforeRun, logs.Len())
		return "fail"
	})
	s.Log = zap.New(core)

	s.execute()
	require.Equal(t, []int{0, 0, 1, 1}, linesBeforeRun)
	require.Contains(t, logs.All()[0].Message, "has failed: no leader (try 'cluster alpha 3; trial startup; ")
}

func TestTimeLeftCountsLateTrials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pace
		take := func(d time.Duration, word string) {
			p.measure(func() *Result {
				time.Sleep(d)
				return scriptedResult(word)
			})
		}
		estimate := func(healthy time.Duration) string { return fmt.Sprint(p.estimate(5, healthy, time.Minute)) }
		require.Equal(t, "2m30s 0s", estimate(30*time.Second))

		go take(2*time.Minute, "fail")
		take(4*time.Second, "pass")
		require.Equal(t, "20s 0s", estimate(time.Second))

		time.Sleep(28 * time.Second)
		require.Equal(t, "20s 1m30s", estimate(time.Second))
		require.Equal(t, "20s 0s", estimate(30*time.Second), "a long job is not late yet")

		time.Sleep(2 * time.Minute)
		require.Equal(t, "20s 0s", estimate(time.Second), "a failure says nothing about the others")
	})
}

func TestStalledHealthyJobIsNoUsageError(t *testing.T) {
	stalled := &Result{Outcome: record.NotJudged, Usage: true, Cause: "the job fails", Stalled: errStalled}

	var b baseline
	b.learnJob([2]Profile{}, [2]*Result{{Outcome: record.Passed}, stalled})
	require.False(t, b.aborted.Usage)
	require.Contains(t, b.aborted.Cause, "the machine stalled")
}

func TestCountsNameACheckThatFailsWithoutFault(t *testing.T) {
	s := scriptedSeries(t.Context(), 2, func(Scenario) string { return "pass" })
	passes := s.RunWithoutFault
	s.RunWithoutFault = func(name string, clusters []engine.Spec, run *Run) *Result {
		r := passes(name, clusters, run)
		r.Outcome = record.Failed
		r.Verdicts = []record.Verdict{{Check: "check", Outcome: record.Failed, Rule: rule.Check, Evidence: "an order is missing"}}
		return r
	}

	require.Equal(t, record.Failed, s.execute().Outcome)
	require.Regexp(t, "^2 trials passed, 0 failed.*; your check fails even without a fault$", s.tally.counts())
}
