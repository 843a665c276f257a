package gate

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestPassingTrialsSayWhenTheirKeysWereNotCompared(t *testing.T) {
	for answer, saysSo := range map[string]bool{
		`{"outcome":"not judged","cause":"no result"}`: true,
		`no JSON`: true,
		`{"outcome":"not asked","cause":"it has no view"}`:                              false,
		`{"outcome":"passed","trials":[{"outcome":"passed","schedule":"a","harm":{}}]}`: false,
	} {
		old := &Build{
			Path: filepath.Join(t.TempDir(), "old"), workloads: []string{"documents"},
			lists: map[string][]entry{"scenarios": {{Name: "series"}}},
		}
		require.NoError(t, os.WriteFile(old.Path, []byte("#!/bin/sh\necho '"+answer+"'\n"), 0o700))
		trial := &harness.Result{Outcome: record.Passed, Schedule: "a", Harm: &judge.Harm{}}
		r := &harness.Result{Outcome: record.Passed, Trials: []*harness.Result{trial}}
		spec := runner.Spec{Scenario: runner.ScenarioRef{Name: "series"}, Workload: "documents"}

		old.Compare(t.Context(), Subject{Spec: spec}, r)

		isNote := func(v record.Verdict) bool { return v.Evidence == habitsNotCompared.Evidence }
		require.Equal(t, record.Passed, r.Outcome, answer)
		require.Equal(t, saysSo, slices.ContainsFunc(r.Verdicts, isNote), answer)
	}
}

// notesAfterComparing compares the passed result r with a baseline that prints answer for every run. It returns the notes that r has
// afterwards.
func notesAfterComparing(t *testing.T, r *harness.Result, answer string) (notes []string) {
	t.Helper()
	old := &Build{
		Path: filepath.Join(t.TempDir(), "old"), workloads: []string{"documents"},
		lists: map[string][]entry{"scenarios": {{Name: "one"}}},
	}
	require.NoError(t, os.WriteFile(old.Path, []byte("#!/bin/sh\necho '"+answer+"'\n"), 0o700))
	spec := runner.Spec{Scenario: runner.ScenarioRef{Name: "one"}, Workload: "documents"}

	r.Outcome = record.Passed
	old.Compare(t.Context(), Subject{Spec: spec}, r)

	require.Equal(t, record.Passed, r.Outcome)
	for _, v := range r.Verdicts {
		notes = append(notes, v.Evidence)
	}
	return notes
}

func TestExitsAreNotedIfTheBuildsDiffer(t *testing.T) {
	const twice = "the client exited and was restarted 2 times"
	for answer, want := range map[string][]string{
		`{"outcome":"passed","harm":{}}`:          {twice + ", and in the old build 0 times"},
		`{"outcome":"passed","harm":{"exits":2}}`: nil,
		`{"outcome":"failed"}`:                    {twice},
	} {
		r := &harness.Result{Harm: &judge.Harm{Exits: 2}, Verdicts: []record.Verdict{runstate.NewNote(twice)}}
		require.Equal(t, want, notesAfterComparing(t, r, answer), answer)
	}

	series := &harness.Result{Trials: []*harness.Result{{Outcome: record.Passed, Schedule: "a", Harm: &judge.Harm{}}}}
	const oldSeries = `{"outcome":"passed","trials":[{"harm":{"exits":1}},{"harm":{"exits":2}}]}`
	want := []string{"the client exited and was restarted 0 times, and in the old build 3 times"}
	require.Equal(t, want, notesAfterComparing(t, series, oldSeries))
}

func TestSeriesSaysThatEndWatchWasNotCompared(t *testing.T) {
	harm := &judge.Harm{View: 20_000, RequiresLeader: map[string]bool{"/a": true}}
	trial := &harness.Result{Outcome: record.Passed, Schedule: "a", MaxStaleness: 20 * time.Second, Harm: harm}
	const oldSeries = `{"outcome":"passed","trials":[{"outcome":"passed","schedule":"a","harm":{"requires_leader":{"/a":false}}}]}`

	notes := notesAfterComparing(t, &harness.Result{Trials: []*harness.Result{trial}}, oldSeries)
	require.Equal(t, []string{harmNotCompared.Evidence}, notes)
}

func TestSeriesSaysWhyPassedTrialsFailIt(t *testing.T) {
	const quick = `{"outcome":"passed","schedule":"a","max_staleness_ms":100,"harm":{"view_ms":100}`
	old := &Build{
		Path: filepath.Join(t.TempDir(), "old"), workloads: []string{"documents"},
		lists: map[string][]entry{"scenarios": {{Name: "series"}}},
	}
	require.NoError(t, os.WriteFile(old.Path, []byte("#!/bin/sh\necho '"+quick+`,"trials":[`+quick+"}]}'\n"), 0o700))
	slow := func(runner.Spec) *harness.Result {
		return &harness.Result{Outcome: record.Passed, Schedule: "a", MaxStaleness: 20 * time.Second, Harm: &judge.Harm{View: 20_000}}
	}
	spec := runner.Spec{Scenario: runner.ScenarioRef{Name: "series"}, Workload: "documents"}
	r := &harness.Result{Outcome: record.Passed, Trials: []*harness.Result{slow(spec)}}

	old.Compare(t.Context(), Subject{Spec: spec, Rerun: slow, Progress: terminal.NewProgress(io.Discard, 1)}, r)

	require.Equal(t, record.Failed, r.Outcome)
	require.True(t, hasNote(r, runstate.NewNote("1 of the trials that passed their checks did much more harm than in the old build")), r)
}

// failedTrial returns a trial that has failed the check "leaks". leak is the name of the broken rule.
func failedTrial(schedule, leak string) *harness.Result {
	v := record.Verdict{Check: rule.Leaks, Outcome: record.Failed, Rule: leak, Trial: schedule}
	return &harness.Result{Outcome: record.Failed, Schedule: schedule, Verdicts: []record.Verdict{v}}
}

// compareSeries compares a series of failed trials with a baseline that is a shell script. When the comparison repeats a trial with another
// seed, the trial fails in the same way.
func compareSeries(t *testing.T, script string, first bool, trials ...*harness.Result) *harness.Result {
	t.Helper()
	old := &Build{
		Path: filepath.Join(t.TempDir(), "old"), workloads: []string{"documents"},
		lists: map[string][]entry{"scenarios": {{Name: "series"}}, "faults": {{Name: "LoseLease"}, {Name: "Compact"}}},
	}
	require.NoError(t, os.WriteFile(old.Path, []byte("#!/bin/sh\n"+script), 0o700))
	r := &harness.Result{Outcome: record.Failed, Trials: trials}
	leaks := map[string]string{}
	for _, trial := range trials {
		r.Verdicts = append(r.Verdicts, trial.Verdicts...)
		leaks[trial.Schedule] = trial.Verdicts[0].Rule
	}

	rerun := func(spec runner.Spec) *harness.Result { return failedTrial("", leaks[spec.Scenario.Schedule]) }
	spec := runner.Spec{Scenario: runner.ScenarioRef{Name: "series"}, Workload: "documents"}
	old.Compare(t.Context(), Subject{Spec: spec, First: first, Rerun: rerun, Progress: terminal.NewProgress(io.Discard, 1)}, r)
	return r
}

func TestFirstStopsComparingTrials(t *testing.T) {
	const answer = `{"outcome":"failed","verdicts":[{"oracle":"leaks","outcome":"failed","rule":"` + rule.LeaseLeft + `"}]}`

	r := compareSeries(t, "echo '"+answer+"'", true,
		failedTrial("a", rule.LeaseLeft), failedTrial("b", rule.WatchLeft), failedTrial("c", rule.KeyLeft))
	require.Equal(t, "new: leaks: watch-left; old: leaks: lease-left", rank.ByStatus(r.Failed()))
	require.True(t, hasNote(r, runstate.NewNote("because of --first, the trials after the first new problem were not compared")), r)
}

func TestOldProblemInAnUnreachedTrialIsOld(t *testing.T) {
	const (
		series = `{"outcome":"failed","verdicts":[{"oracle":"leaks","outcome":"failed","rule":"` + rule.LeaseLeft + `"}],` +
			`"trials":[{"outcome":"failed","schedule":"cluster alpha 3; trial running; LoseLease(alpha)"}]}`
		script = `if [ $1 = run ]; then echo '` + series + `'; else echo '{"outcome":"not asked","cause":"no such request"}'; fi`
		second = "trial running; LoseLease(alpha); Compact(alpha)"
	)
	for name, c := range map[string]struct{ schedule, leak, want string }{
		"a leak that the baseline shows after one fault is old after two faults": {second, rule.LeaseLeft, rank.Old},
		"a leak that the baseline never shows is new after two faults":           {second, rule.WatchLeft, rank.New},
		"a leak that the baseline shows is new in a trial with an unrelated fault": {
			"trial running; Compact(alpha)", rule.LeaseLeft, rank.New,
		},
	} {
		r := compareSeries(t, script, false, failedTrial(c.schedule, c.leak))
		require.Equal(t, c.want, rank.RunStatus(r.Verdicts), name)
	}
}

// With its first seed, the baseline's run tests nothing and is skipped. With the next seed, the baseline shows the same rare problem as the
// current build, so the problem is old.
func TestBaselineThatTestedNothingIsRunAgain(t *testing.T) {
	const script = `#!/bin/sh
if [ -e "$0.ran" ]; then
	echo '{"outcome":"failed","verdicts":[{"oracle":"leaks","outcome":"failed","rule":"` + rule.LeaseLeft + `"}]}'
else
	touch "$0.ran"
	echo '{"outcome":"not asked","cause":"nothing was tested","verdicts":[{"oracle":"leaks","outcome":"passed"}]}'
fi
`
	old := &Build{
		Path: filepath.Join(t.TempDir(), "old"), workloads: []string{"documents"},
		lists: map[string][]entry{"scenarios": {{Name: "one"}}},
	}
	require.NoError(t, os.WriteFile(old.Path, []byte(script), 0o700))
	rerun := func(runner.Spec) *harness.Result { return failedTrial("", rule.LeaseLeft) }
	spec := runner.Spec{Scenario: runner.ScenarioRef{Name: "one"}, Workload: "documents"}
	r := rerun(spec)

	old.Compare(t.Context(), Subject{Spec: spec, Rerun: rerun, Progress: terminal.NewProgress(io.Discard, 1)}, r)

	require.Equal(t, "old: leaks: lease-left", rank.ByStatus(r.Failed()))
}

func TestSecondFaultThatTheBaselineNeverReachesIsUncovered(t *testing.T) {
	for check, want := range map[string]string{rule.Leaks: rank.Uncovered, rule.Recovery: rank.New} {
		series := `{"outcome":"failed","trials":[{"outcome":"failed","schedule":"trial running; LoseLease(alpha)",` +
			`"verdicts":[{"oracle":"` + check + `","outcome":"failed"}]}]}`
		script := `if [ $1 = run ]; then echo '` + series + `'; else echo '{"outcome":"not asked"}'; fi`

		r := compareSeries(t, script, false, failedTrial("trial running; LoseLease(alpha); Compact(alpha)", rule.LeaseLeft))
		require.Equal(t, want, rank.RunStatus(r.Verdicts), "the baseline fails %s after the first fault", check)
	}
}

// scriptedBuild returns a baseline that prints usual, except with the seeds in others.
func scriptedBuild(t *testing.T, usual string, others map[int]string) *Build {
	t.Helper()
	old := &Build{
		Path: filepath.Join(t.TempDir(), "old"), workloads: []string{"documents"},
		lists: map[string][]entry{"scenarios": {{Name: "one"}}},
	}
	script := "#!/bin/sh\necho >> \"$0.runs\"\ncase \"$*\" in\n"
	for seed, answer := range others {
		script += fmt.Sprintf("*'--seeds %d-'*) echo '%s';;\n", seed, answer)
	}
	require.NoError(t, os.WriteFile(old.Path, []byte(script+"*) echo '"+usual+"';;\nesac\n"), 0o700))
	return old
}

// compareWith compares the scenario "one" with a baseline. rerun gives the current build's result for a seed, and the first seed is 1.
func compareWith(t *testing.T, old *Build, s Subject, rerun func(seed uint64) *harness.Result) *harness.Result {
	t.Helper()
	s.Scenario = "one"
	s.Spec = runner.Spec{Scenario: runner.ScenarioRef{Name: "one"}, Workload: "documents"}
	s.Rerun = func(spec runner.Spec) *harness.Result { return rerun(spec.Seed) }
	s.Progress = terminal.NewProgress(io.Discard, 1)

	r := rerun(1)
	r.Seed = 1
	old.Compare(t.Context(), s, r)
	return r
}

func TestBaselineRunThatTestedNothingChangesNoVerdict(t *testing.T) {
	const missed = `{"outcome":"not asked","verdicts":[{"oracle":"leaks","outcome":"passed"}],"harm":{}}`

	quick := scriptedBuild(t, `{"outcome":"passed","harm":{"view_ms":100}}`, map[int]string{3: missed})
	r := compareWith(t, quick, Subject{}, func(uint64) *harness.Result {
		return &harness.Result{Outcome: record.Passed, MaxStaleness: 20 * time.Second, Harm: &judge.Harm{View: 20_000}}
	})
	require.Equal(t, "new: freshness: staler-than-before", rank.ByStatus(r.Failed()))

	const hung = `{"outcome":"failed","harm":{},"verdicts":[{"oracle":"leaks","outcome":"failed","rule":"` + rule.HungClose + `"}]}`
	r = compareWith(t, scriptedBuild(t, hung, map[int]string{3: missed}), Subject{}, func(uint64) *harness.Result {
		leak := failedTrial("", rule.LeaseLeft)
		leak.Harm = &judge.Harm{}
		return leak
	})
	require.Equal(t, rank.Uncovered, rank.RunStatus(r.Verdicts))
}

func TestOldFailureDoesNotHideOurSettings(t *testing.T) {
	old := &Build{
		Path: filepath.Join(t.TempDir(), "old"), workloads: []string{"documents"},
		lists: map[string][]entry{"scenarios": {{Name: "one"}}},
	}
	const answer = `{"outcome":"failed","verdicts":[{"oracle":"end state","outcome":"failed"}]}`
	require.NoError(t, os.WriteFile(old.Path, []byte("#!/bin/sh\necho '"+answer+"'\n"), 0o700))
	spec := runner.Spec{Scenario: runner.ScenarioRef{Name: "one"}, Workload: "documents"}
	failure := record.Verdict{Check: rule.EndState, Outcome: record.Failed}
	note := record.Verdict{Outcome: record.Skipped, Rule: rule.Untested, Finding: "implicit settings"}
	r := &harness.Result{Outcome: record.Failed, Verdicts: []record.Verdict{failure, note}}

	old.Compare(t.Context(), Subject{Spec: spec, Progress: terminal.NewProgress(io.Discard, 1)}, r)

	require.Equal(t, record.NotJudged, r.Outcome)
	require.Contains(t, r.Cause, "c.Client = harness.RecommendedSettings")
}
