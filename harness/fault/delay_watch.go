package fault

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var delayWatch = define("DelayWatch", "the member's watch events arrive late but in order; progress responses overtake them",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{Switches: switchesAt(on.member, delayBy(on.delay), point.WatchEvent)}, checkRunning(on.member)
	})

// DelayWatch delays each event of the watches on a member by delay. The events stay in order, and healing delivers the pending ones at
// once. Progress responses overtake the events, which never happens in a healthy etcd.
func DelayWatch(m harness.Referrer, delay time.Duration) Fault { return delayWatch.withDelay(m, delay) }
