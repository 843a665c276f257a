package scenarios_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/schedule/draw"
	"github.com/stormwatch/stormwatch/harness/soak"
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
			s := draw.Schedule(seed, draw.Space{Workloads: []string{"tidb", "services"}})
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
	s := draw.Schedule(24, draw.Space{Faults: []string{"ChangeAfterReadBusy"}})
	r := execute(t, s.Scenario("drawn"), managerByName(t, "watches-from-now"))
	require.Equal(t, []string{"recovery"}, r.FailedOracles(), r)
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

func TestSoakNamesFaultsThatWereTooShort(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	var runs []*harness.Result
	summaryWith := func(step string) string {
		runs = append(runs, runFollower(t, watcher{}.candidate(), "watch alpha/leader; "+step))
		dir := t.TempDir()
		require.NoError(t, soak.Run(t.Context(), soak.Config{
			Params: soak.Params{Version: soak.Version, First: 1, Last: uint64(len(runs)), Engine: "virtual", Manager: "watcher"},
			Dir:    dir,
			Draw:   func(uint64) schedule.Schedule { return schedule.Schedule{} },
			Run:    func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result { return runs[seed-1] },
		}))
		summary, _, err := soak.Merge(dir)
		require.NoError(t, err)

		var text strings.Builder
		summary.Print(&text)
		return text.String()
	}

	const line = "not tested: whether it recovers during HangDisk:"
	require.NotContains(t, summaryWith("5s for 8s Reset(alpha/m1); 5s for 8s Reset(alpha/m2); 5s for 8s Reset(alpha/m3)"), "not tested")
	require.Contains(t, summaryWith("5s for 8s HangDisk(alpha/leader)"), line)
	require.Contains(t, summaryWith("5s for 30s HangDisk(alpha/follower)"), line)
	require.NotContains(t, summaryWith("5s for 30s HangDisk(alpha/leader)"), line)
}
