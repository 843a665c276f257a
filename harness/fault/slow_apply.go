package fault

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var slowApply = define("SlowApply", "the member waits before it applies each committed entry",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: switchesAt(on.member, delayBy(on.delay), point.Apply),
		}, checkRunning(on.member)
	})

// SlowApply makes a member wait before it applies each committed entry, as with a slow backend or a long compaction. In virtual time, an
// entry waits for delay, and the entries that are committed meanwhile are applied together with it. On the embedded engine, an entry waits
// for at most delay. The member's raft loop keeps running, so a leader stays leader.
func SlowApply(m harness.Referrer, delay time.Duration) Fault { return slowApply.withDelay(m, delay) }

var hangApply = defineSwitch("HangApply", "the member stops applying committed entries; its raft loop keeps running",
	hold, point.Apply)

// HangApply stops a member from applying committed entries until it is healed. Its raft loop keeps running, so a leader stays leader.
func HangApply(m harness.Referrer) Fault { return hangApply.onMember(m) }
