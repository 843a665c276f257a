package scenarios_test

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// A manager that is closed while no member answers leaves its lease to expire. A leader elected afterwards extends the lease to its TTL
// plus an election timeout.
func TestLeaseExtendedByElectionIsNotLeak(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	s := harness.Scenario{
		Name: "closed-before-an-election", Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
		Body: func(w *harness.World) {
			alpha := w.Cluster("alpha")
			leader := alpha.Leader()
			w.StartManager(harness.WatchOn(leader))
			w.Sleep(10 * time.Second)
			w.Inject(fault.Reset(leader))
			for _, m := range alpha.Followers() {
				w.Inject(fault.Kill(m))
			}
			w.Sleep(4 * w.Timing().Election)
			w.CloseManager()
		},
	}
	harness.Run(t, virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1})
}
