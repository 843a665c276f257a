package fault

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var delayClients = define("DelayClients", "all traffic between the member and its clients is delayed",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: switchesAt(on.member, delayBy(on.delay), point.ClientRead, point.ClientWrite),
		}, checkRunning(on.member)
	})

// DelayClients delays all traffic between a member and its clients, in each direction.
func DelayClients(m harness.Referrer, delay time.Duration) Fault {
	return delayClients.withDelay(m, delay)
}
