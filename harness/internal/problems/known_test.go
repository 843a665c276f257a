package problems

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// falseClaim returns a run in which a false claim lasted for 350 ms, and has the given status and ending.
func falseClaim(status, ending string) []*harness.Result {
	v := record.Verdict{
		Oracle: check.OneOwner, Outcome: record.Failed, Rule: rule.WithoutKey, Evidence: "it claimed the lock\nits key was gone",
		Known: true, Baseline: status, BaselineNote: "The old build was stuck.", Ending: ending,
		Wrong: []record.Wrong{{From: time.Second, To: 1350 * time.Millisecond}},
	}
	return []*harness.Result{{Scenario: "cut-off", Outcome: record.Failed, Verdicts: []record.Verdict{v}, Again: "run cut-off"}}
}

func TestOldLockProblemHasItsDuration(t *testing.T) {
	for ending, want := range map[string]string{
		rule.EndedLate:  "old: one owner: without-its-key for 0.350s (cut-off)",
		rule.NeverEnded: "old: one owner: without-its-key for 0.350s, until the end of the run (cut-off)",
	} {
		require.Equal(t, []string{want}, KnownProblems(falseClaim(rank.Old, ending)))
	}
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
