package against

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/progress"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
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

		isNote := func(v record.Verdict) bool { return v.Evidence == keysNotCompared.Evidence }
		require.Equal(t, record.Passed, r.Outcome, answer)
		require.Equal(t, saysSo, slices.ContainsFunc(r.Verdicts, isNote), answer)
	}
}

// notesAfterComparing compares a passed result with an old build that always gives one answer, and returns the notes of the result.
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
		r := &harness.Result{Harm: &judge.Harm{Exits: 2}, Verdicts: []record.Verdict{run.NewNote(twice)}}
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

	old.Compare(t.Context(), Subject{Spec: spec, Rerun: slow, Progress: progress.New(io.Discard, 1)}, r)

	require.Equal(t, record.Failed, r.Outcome)
	require.True(t, hasNote(r, run.NewNote("1 of the trials that passed their checks did much more harm than in the old build")), r)
}
