package scenarios_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// The reference manager watches on two members at once. So its view must stay as fresh as without a fault, whichever member has the fault.
func TestTwoStreamsStayFreshUnderFaults(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for text, on := range map[string]string{
		"HangDisk(alpha/leader)":  harness.RoleLeader,
		"Isolate(alpha/leader)":   harness.RoleLeader,
		"Kill(alpha/leader)":      harness.RoleLeader,
		"Blackhole(alpha/leader)": harness.RoleLeader,
		"Freeze(alpha/follower)":  harness.RoleFollower,
	} {
		t.Run(text, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			f, err := fault.Parse(text)
			require.NoError(t, err)
			s := harness.Scenario{
				Name:     "one-of-two-streams",
				Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
				Body: func(w *harness.World) {
					w.StartManager(harness.WatchOn(harness.Ref{Cluster: "alpha", Member: on}))
					// To start the manager on one member, the harness blocked the other members. Wait for the backoffs of gRPC and of the
					// manager, so that the manager has connected to those members too.
					w.Sleep(2*w.Timing().BackoffCap + w.Timing().RequestTimeout)
					w.Sleep(time.Duration(w.Rand.Int64N(int64(w.Timing().IdleTimeout))))
					w.Inject(f).RequireRecovery(w.Cluster("alpha"))
				},
			}
			r := harness.Run(t, virtual.New(t, 1), s, scenarios.Reference(), options(1, s, scenarios.Reference(), ""))
			require.Equal(t, record.Passed, r.Outcome)
			require.LessOrEqual(t, r.MaxStaleness, bound.Bounds{Timing: r.Record.Timing}.DeliveryTime())
		})
	}
}
