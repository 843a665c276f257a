package scenarios_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

// Each run starts two clusters of embed.Etcd, and switches on a failpoint in one of them. The reference manager passes, and a flawed one
// fails. With -v, the test prints the times, their bounds and the diagnosis.
func TestFailpointsInRealTime(t *testing.T) {
	testutil.SkipIfShort(t)
	besideWorkers(t)

	var runs errgroup.Group
	runs.SetLimit(testutil.MaxParallel())
	defer runs.Wait()
	for _, run := range []struct{ name, scenario, manager string }{
		{"dropped-progress", "progress-dropped", "reference"},   // progress-response is dropped
		{"dropped-progress", "progress-dropped", "no-progress"}, // its idle timeout fires in the healthy cluster too
		{"leader-change", "hung-leader-disk", "reference"},      // wal-save hangs
		{"leader-change", "hung-leader-disk", "naive"},          // misses the failover bound
		{"io-delay", "slow-leader-deposed", "reference"},        // wal-save is delayed
	} {
		runs.Go(func() error {
			t.Run(run.name+"/"+run.manager, func(t *testing.T) {
				runOnEmbeddedClusters(t, scenarioByName(t, run.scenario), managerByName(t, run.manager))
			})
			return nil
		})
	}
}

// runOnEmbeddedClusters requires that a correct manager passes, and that a flawed one is caught.
func runOnEmbeddedClusters(t *testing.T, s harness.Scenario, c harness.Candidate) {
	isFlawed := c.Caught != ""
	r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
		r := harness.Execute(t.Context(), embedded.Engine{}, s, c, harness.Options{Seed: 1, Dir: t.TempDir()})
		if isFlawed {
			assert.Contains(a, r.FailedOracles(), c.Caught) // only what precedes a stall is judged
		}
		return r
	})

	t.Log(r)
	for _, e := range r.Record.Checks {
		t.Logf("%s: %s", e.Oracle, e.Evidence)
	}

	if !isFlawed {
		require.Equal(t, record.Passed, r.Outcome)
		return
	}
	requireCaught(t, r, c)
	requireDiagnosis(t, r, c)
}
