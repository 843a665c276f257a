package scenarios_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/fakes/lock"
	owning "github.com/stormwatch/stormwatch/fakes/owners"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestCorrectOwnerPassesInRealTime(t *testing.T) {
	testutil.Long(t)
	besideWorkers(t)
	// One run at a time: a stall would make a view stale, and its owner with it.
	for _, name := range []string{"owner-blackholed", "two-managers-one-closes"} {
		t.Run(name, func(t *testing.T) {
			requireClaims(t, harness.Run(t, embedded.Engine{}, scenarioByName(t, name), owning.Right(),
				harness.Options{Seed: 2, Dir: t.TempDir()}))
		})
	}
}

// requireClaims fails the test if the check had nothing to judge.
func requireClaims(t *testing.T, r *harness.Result) {
	t.Helper()
	i := slices.IndexFunc(r.Verdicts, func(v record.Verdict) bool { return v.Oracle == oracle.OneOwner{}.Name() })
	require.GreaterOrEqual(t, i, 0, "the run has no verdict on ownership: %s", r)
	require.Equal(t, record.Passed, r.Verdicts[i].Outcome, r.Verdicts[i])
}

func TestOwnerScenariosSkipNonOwners(t *testing.T) {
	testutil.Long(t)
	mirror := flawed.Sound()
	mirror.Workloads = append(mirror.Workloads, lock.Workload())
	for workload, why := range map[string]string{
		"tidb": "the scenario is about locks and elections, and the workload tidb has none",
		"lock": "the scenario is about locks and elections, and sound takes part in none",
	} {
		r := harness.Execute(t.Context(), virtual.New(t, 1), scenarioByName(t, "owner-blackholed"), mirror,
			harness.Options{Seed: 1, Workload: workload})
		require.Equal(t, record.NotAsked, r.Outcome, r.String())
		require.Equal(t, why, r.Cause)
	}
}
