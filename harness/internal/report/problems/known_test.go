package problems

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// falseClaim returns the result of a run in which the client claimed a lock for 350 ms after the lock's key was gone. status is the result
// of the comparison with the baseline, and ending is how the claim ended.
func falseClaim(status, ending string) []*harness.Result {
	v := record.Verdict{
		Check: rule.OneOwner, Outcome: record.Failed, Rule: rule.WithoutKey, Evidence: "it claimed the lock\nits key was gone",
		Known: true, Baseline: status, BaselineNote: "The old build was stuck.", Ending: ending, LastedMs: 350,
	}
	return []*harness.Result{{Scenario: "cut-off", Outcome: record.Failed, Verdicts: []record.Verdict{v}, Again: "run cut-off"}}
}

func TestOldLockProblemHasItsDuration(t *testing.T) {
	for ending, want := range map[string]string{
		rule.EndedLate:  "old: one owner: without-its-key for up to 0.350s (cut-off)",
		rule.NeverEnded: "old: one owner: without-its-key for up to 0.350s, until the end of the run (cut-off)",
	} {
		require.Equal(t, []string{want}, KnownProblems(falseClaim(rank.Old, ending)))
	}
}

func TestOldLockProblemHasItsWorstDuration(t *testing.T) {
	late, longer := falseClaim(rank.Old, rule.EndedLate), falseClaim(rank.Old, rule.EndedLate)
	endless := falseClaim(rank.Old, rule.NeverEnded)
	longer[0].Verdicts[0].LastedMs = 9000

	require.Contains(t, KnownProblems(slices.Concat(late, longer))[0], "for up to 9.000s (")
	require.Contains(t, KnownProblems(slices.Concat(late, longer, endless))[0], "until the end of the run")
}

func TestUncoveredProblemIsDescribedAndCounted(t *testing.T) {
	results := falseClaim(rank.Uncovered, rule.EndedLate)

	require.Equal(t, []string{
		"uncovered: one owner: without-its-key: it claimed the lock",
		"   its key was gone",
		"   The old build was stuck.",
		"   Seen in: cut-off",
		"   again: run cut-off",
	}, KnownProblems(results))
	require.Contains(t, GateCounts(results, "scenario"), "0 new problems, 1 uncovered")
}
