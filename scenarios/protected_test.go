package scenarios_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var staleLeaderScenarios = []string{"hung-leader-disk", "leader-isolated"}

func TestProtectedLeavesAStaleLeader(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, name := range staleLeaderScenarios {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			s := scenarioByName(t, name)

			naive := execute(t, s, managerByName(t, "naive"))
			require.Contains(t, naive.FailedOracles(), "freshness", naive)

			protected := execute(t, s, managerByName(t, "protected"))
			require.Equal(t, record.Passed, protected.Outcome, protected)
		})
	}
}

func TestProtectedLeavesAStaleLeaderInRealTime(t *testing.T) {
	testutil.Long(t)
	besideWorkers(t)
	c := managerByName(t, "protected")
	for _, name := range staleLeaderScenarios {
		t.Run(name, func(t *testing.T) {
			s := scenarioByName(t, name)
			r := harness.Repeat(t, func() *harness.Result {
				return harness.Execute(t.Context(), embedded.Engine{}, s, c, harness.Options{Seed: 1, Dir: t.TempDir()})
			})
			require.Equal(t, record.Passed, r.Outcome, r)
		})
	}
}
