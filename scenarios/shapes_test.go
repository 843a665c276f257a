package scenarios_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The member delays events by 2.2 s, which is more than the steady-state limit, but less than the time between two of the manager's probes.
// The manager second-look must still leave that member.
func TestSecondLookLeavesLateMember(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	s := scenarioByName(t, "late-events")
	s.Body = func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		late := w.Inject(fault.DelayWatch(alpha.Leader(), 2200*time.Millisecond))
		late.RequireRecovery(alpha)
	}

	r := execute(t, s, managerByName(t, "second-look"))
	require.Equal(t, record.Passed, r.Outcome, r.String())
}
