package scenarios_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// A soak runs thousands of random schedules. This test runs a few, to show that the reference manager passes them, and that fewer than a
// tenth of their steps are left out as impossible.
func TestReferencePassesRandomSchedules(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	steps, leftOut := 0, 0
	for _, seed := range testSeeds(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := schedule.Draw(seed, schedule.Space{Workloads: []string{"tidb", "services"}})
			r := harness.Run(t, virtual.New(t, seed), s.Scenario("drawn"), scenarios.Reference(),
				harness.Options{Seed: seed, Workload: s.Run.Workload, Again: again(t)})
			steps += len(s.Steps)
			leftOut += len(schedule.LeftOut(r.Record))
		})
	}
	require.Less(t, 10*leftOut, steps)
}

func TestDrawnTrialFindsGapAfterRead(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	s := schedule.Draw(24, schedule.Space{Faults: []string{"ChangeAfterReadBusy"}})
	r := execute(t, s.Scenario("drawn"), managerByName(t, "watches-from-now"))
	require.Equal(t, []string{"recovery"}, r.FailedChecks(), r)
}

func TestScheduleRunsRivalAndCloseSteps(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	s, err := schedule.Parse("5s for 20s Rival(); 30s for 10s HangDisk(alpha/leader); 35s Close()")
	require.NoError(t, err)
	r := harness.Run(t, virtual.New(t, 1), s.Scenario("closed"), scenarios.Reference(), harness.Options{Seed: 1})
	require.Len(t, r.Record.Closings, 1, "the rival's")
	require.Len(t, r.Record.Others, 1)
	require.Less(t, r.Record.ManagerClosed, r.Record.Faults[0].To, "the fault was in force")
}

// The compaction must wait for the slow disk, and the watch gets no events meanwhile. A progress response would then claim events that
// the watch never gets, and the run could not be judged.
func TestWatchBehindACompactionGetsNoProgress(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}
	r := runFollower(t, scenarios.Reference(), "watch alpha/follower; 5s for 20s SlowDisk(alpha/leader, 800ms); "+
		"8s CompactWatch(alpha, 1, Watch)")
	require.Equal(t, record.Passed, r.Outcome, r)
}
