package gate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

const leavesLease = `{"outcome":"failed","harm":{},"verdicts":[{"oracle":"leaks","outcome":"failed","rule":"` + rule.LeaseLeft + `"}]}`

func passes(uint64) *harness.Result {
	return &harness.Result{Outcome: record.Passed, Harm: &judge.Harm{}}
}

func TestProblemIsFixedOnlyIfItWasAlwaysThereAndIsGone(t *testing.T) {
	old := scriptedBuild(t, leavesLease, nil)
	compareWith(t, old, Subject{}, passes)
	require.Equal(t, []string{"fixed: leaks: lease-left (one)"}, old.Fixed())

	old = scriptedBuild(t, leavesLease, map[int]string{4: `{"outcome":"passed"}`})
	compareWith(t, old, Subject{}, passes)
	require.Empty(t, old.Fixed(), "the baseline lacks the problem with one seed")

	old = scriptedBuild(t, leavesLease, nil)
	compareWith(t, old, Subject{}, func(seed uint64) *harness.Result {
		if seed == 3 {
			return failedTrial("", rule.LeaseLeft)
		}
		return passes(seed)
	})
	require.Empty(t, old.Fixed(), "the change still has the problem with one seed")

	old = scriptedBuild(t, leavesLease, nil)
	compareWith(t, old, Subject{}, func(seed uint64) *harness.Result {
		if seed == 3 {
			return &harness.Result{Outcome: record.NotJudged}
		}
		return passes(seed)
	})
	require.Empty(t, old.Fixed(), "the change is not judged with one seed")
}

func TestFindFixesRunsTheBaselineWhereTheGateDidNot(t *testing.T) {
	old := scriptedBuild(t, leavesLease, nil)
	old.keys = map[string]int{}
	old.follows = map[string]bool{}
	compareWith(t, old, Subject{}, passes)
	require.NoFileExists(t, old.Path+".runs")

	old.FindFixes(t.Context(), 2)
	require.Equal(t, []string{"fixed: leaks: lease-left (one)"}, old.Fixed())
}
