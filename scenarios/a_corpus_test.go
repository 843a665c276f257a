package scenarios_test

import (
	"embed"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// The name of this file makes the corpus run first, because go test runs tests in file name order. Past failures are the most likely to
// recur.

// corpus is the directory of schedules that once failed; see its README.
const corpus = "corpus"

// fixed has the schedules that must pass, and so leaves out the subfolder caught.
//
//go:embed corpus/*.txt
var fixed embed.FS

func TestCorpusSchedulesPass(t *testing.T) {
	testutil.Long(t)
	files, err := fs.Sub(fixed, corpus)
	require.NoError(t, err)
	schedule.Corpus(t, files, func(t *testing.T, s schedule.Schedule) {
		if testutil.Delegated(t) {
			return
		}
		s.Generated = true // every file is a saved failure, even without a fails line, so a step may be left out
		scenario, c := s.Scenario(corpus), corpusCandidate(t, s)
		r := harness.Run(t, virtual.New(t, s.Run.Seed), scenario, c, options(s.Run.Seed, scenario, c, s.Run.Workload))
		require.Empty(t, r.Cause, "a skipped run proves nothing")
	})
}

func TestCorpusCatchesFlawedManagers(t *testing.T) {
	testutil.Long(t)
	schedule.Corpus(t, os.DirFS(filepath.Join(corpus, "caught")), func(t *testing.T, s schedule.Schedule) {
		if testutil.Delegated(t) {
			return
		}
		require.NotEmpty(t, s.Run.Fails, "a caught schedule says which check fails")
		c := corpusCandidate(t, s)
		r := harness.Execute(t.Context(), virtual.New(t, s.Run.Seed), s.Scenario(corpus), c,
			harness.Options{Seed: s.Run.Seed, Workload: s.Run.Workload})
		requireJudged(t, r)
		require.Contains(t, r.FailedChecks(), s.Run.Fails, r.String())
	})
}

// corpusCandidate returns the manager that a schedule of the corpus names. It fails the test unless the schedule has a seed, a workload,
// and a comment that explains the past failure.
func corpusCandidate(t *testing.T, s schedule.Schedule) harness.Candidate {
	t.Helper()
	require.NotEmpty(t, s.About, "the story of the schedule")
	require.NotZero(t, s.Run.Seed)
	require.NotEmpty(t, s.Run.Workload)
	all := scenarios.Managers()
	i := slices.IndexFunc(all, func(c harness.Candidate) bool { return c.Name == s.Run.Manager })
	require.GreaterOrEqual(t, i, 0, "no manager is called %q", s.Run.Manager)
	return all[i]
}

func TestCorpusRunsFirst(t *testing.T) {
	files, err := filepath.Glob("*_test.go")
	require.NoError(t, err)
	require.Equal(t, "a_corpus_test.go", files[0])
}
