package fault

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var delayManager = define("DelayManager", "all traffic from the cluster to one client is delayed; the other direction is not",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: managerSwitches(on, delayBy(on.delay), point.ClientWrite),
		}, nil
	})

// DelayManager delays all traffic from a cluster to one manager (numbered from 1), so responses such as lease renewals are stale when they
// arrive.
func DelayManager(c *harness.Cluster, manager int, delay time.Duration) Fault {
	return Fault{delayManager, arguments{cluster: c.Name(), manager: manager, delay: delay}}
}
