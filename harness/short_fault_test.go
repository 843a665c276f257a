package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

func executeSchedule(t *testing.T, text string, c harness.Candidate) *harness.Result {
	t.Helper()
	s, err := schedule.Parse(text)
	require.NoError(t, err)
	return harness.Execute(t.Context(), virtual.New(t, 1), s.Scenario("a-test"), c, harness.Options{Seed: 1})
}

// etcd commits nothing until it has elected another leader. A client that waits for the hang to end must not pass because of that.
func TestWaitingOutAShortHangIsNotJudged(t *testing.T) {
	for _, length := range []string{"2100ms", "2600ms", "3100ms", "3600ms", "5s"} {
		t.Run(length, func(t *testing.T) {
			r := executeSchedule(t, "cluster alpha 3; watch alpha/leader; 0s for "+length+" HangDisk(alpha/leader)", counters.Watching())
			require.Equal(t, record.NotJudged, r.Outcome, r)
			require.Contains(t, r.Cause, "no fault lasted long enough")
			require.Contains(t, r.Cause, "keep the fault for")
		})
	}
}

// A client that publishes its view catches up at the very moment at which the fault ends.
func TestRestDoesNotHideAStall(t *testing.T) {
	const steps = "cluster alpha 3; watch alpha/m1; 5s for 4s SilenceWatch(alpha/m1); 6s for 4s Rest(alpha)"
	r := executeSchedule(t, steps, counters.Watching())
	require.Contains(t, r.Cause, "no fault lasted long enough", r)
	require.Equal(t, clause.NotTested, r.Limits[0].State, "%+v", r.Limits)
}

func TestSecondStepDoesNotMakeAShortFaultLong(t *testing.T) {
	watcher := harness.NewClient("mine", watching("/shop/", time.Hour), harness.Keys(shopKeys))
	for _, steps := range []string{
		"5s for 5s HangDisk(alpha/m1); 7s for 4s Isolate(alpha/m1)",
		"5s for 6s SilenceWatch(alpha/m1); 6s for 5s WithholdEvents(alpha/m1)",
		"5s for 4s SilenceWatch(alpha/m1); 6s for 4s Rest(alpha)",
	} {
		t.Run(steps, func(t *testing.T) {
			r := executeSchedule(t, "cluster alpha 3; watch alpha/m1; "+steps, watcher)
			require.Equal(t, record.NotJudged, r.Outcome, r)
			require.Contains(t, r.Cause, "no fault lasted long enough")
		})
	}
}

func TestFaultWithoutAnUpdateToMiss(t *testing.T) {
	watcher := harness.NewClient("mine", watching("/shop/", time.Hour), harness.Keys(shopKeys))
	for name, test := range map[string]struct {
		steps string
		want  record.Outcome
		cause string
	}{
		"is not judged while the workload rests": {
			"cluster alpha 3; 1s for 40s Rest(alpha); 3s for 30s HangDisk(alpha/m1)", record.NotJudged, "let the workload write during",
		},
		"is not judged if the updates resume just before its end": {
			"cluster alpha 3; 1s for 31s Rest(alpha); 3s for 30s HangDisk(alpha/m1)", record.NotJudged, "let the workload write during",
		},
		"tests the return from a long outage": {"cluster alpha 1; 3s for 30s HangDisk(alpha/m1)", record.Passed, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := executeSchedule(t, test.steps+"; watch alpha/m1", watcher)
			require.Equal(t, test.want, r.Outcome, r)
			require.Contains(t, r.Cause, test.cause)
		})
	}
}
