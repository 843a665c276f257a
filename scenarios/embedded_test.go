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
		// The failpoint progress-response drops the progress responses, and the reference manager passes.
		{"dropped-progress", "progress-dropped", "reference"},
		// The manager no-progress fails, because its idle timeout fires in the healthy cluster too.
		{"dropped-progress", "progress-dropped", "no-progress"},
		// The failpoint wal-save hangs on the leader, and the reference manager passes.
		{"leader-change", "hung-leader-disk", "reference"},
		// The manager naive fails, because its view is still stale after the failover bound.
		{"leader-change", "hung-leader-disk", "naive"},
		// The failpoint wal-save delays the leader's writes, and the reference manager passes.
		{"io-delay", "slow-leader-deposed", "reference"},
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
			// A scheduling delay can hide the flaw, because the rest of the run is not judged. Repeat then tries again.
			assert.Contains(a, r.FailedChecks(), c.Caught)
		}
		return r
	})

	t.Log(r)
	for _, e := range r.Record.Requirements {
		t.Logf("%s: %s", e.Check, e.Evidence)
	}

	if !isFlawed {
		require.Equal(t, record.Passed, r.Outcome)
		return
	}
	requireCaught(t, r, c)
	requireDiagnosis(t, r, c)
}
