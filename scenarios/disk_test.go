package scenarios_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestSlowLeaderMustLoseItsLeadership(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	s := scenarioByName(t, "slow-leader-deposed")
	s.Body = func(w *harness.World) { scenarios.SlowLeaderDeposed(w, w.Timing().Heartbeat) }

	r := execute(t, s, scenarios.Reference())
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Contains(t, r.Cause, "is still the leader")
}
