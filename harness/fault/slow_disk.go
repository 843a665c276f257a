package fault

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var slowDisk = define("SlowDisk", "each write to the member's raft log takes longer",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: switchesAt(on.member, delayBy(on.delay), point.WALSave),
		}, checkRunning(on.member)
	})

// SlowDisk makes each write to a member's raft log take delay longer.
func SlowDisk(m harness.Referrer, delay time.Duration) Fault { return slowDisk.withDelay(m, delay) }
