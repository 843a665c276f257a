package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestLegendFollowsOnlyMeasuredRecoveries(t *testing.T) {
	for bound, want := range map[time.Duration]int{0: 0, time.Second: 1} {
		var out strings.Builder
		printer{}.print(&out, []*harness.Result{
			{Scenario: "a", Engine: virtualName, Outcome: record.Passed, Bound: bound},
			{Scenario: "b", Engine: virtualName, Outcome: record.Passed, Bound: bound},
		})
		require.Equal(t, want, strings.Count(out.String(), recoveryLegend))
	}
}

func TestNextStepsFitTheResults(t *testing.T) {
	passed := &harness.Result{Outcome: record.Passed}
	skipped := &harness.Result{Outcome: record.Skipped}
	steps := func(p plan, results ...*harness.Result) string {
		var out strings.Builder
		p.printNextSteps(&out, results)
		return out.String()
	}
	bare := plan{builtIn: true, wholeCatalogue: true}

	require.Regexp(t, `^to see a failure: .* run hung-leader-disk --manager naive\n$`, steps(bare, passed, skipped))
	require.Equal(t, verdictLink+"\n", steps(bare, passed, &harness.Result{Outcome: record.Failed}))
	require.Empty(t, steps(bare, passed, &harness.Result{Outcome: record.NotJudged}))
	require.Equal(t, skipLink+"\n", steps(bare, skipped))
	require.Equal(t, skipLink+"\n", steps(plan{}, passed, skipped))
}

func TestBareRunListsPassedScenariosOnce(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	c := catalogue()
	c.Scenarios = c.Scenarios[:1]

	var stdout, stderr strings.Builder
	require.Equal(t, exitPassed, Execute(t.Context(), c, []string{"run", "--brief"}, &stdout, &stderr))
	require.Regexp(t, `(?m)^calm .* passed$`, stdout.String())
	require.NotContains(t, stderr.String(), "passed")
	require.NotContains(t, stdout.String(), "to see a failure", "this catalogue is a user's")

	require.Equal(t, exitPassed, Execute(t.Context(), c, []string{"run", "--brief", "--verbose"}, &stdout, &stderr))
	require.Contains(t, stderr.String(), "[1/1] calm on virtual passed")
}
