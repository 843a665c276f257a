package against

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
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
