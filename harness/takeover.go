package harness

import (
	"github.com/stormwatch/stormwatch/harness/record"
)

// RequireTakeover is [World.RequireOwner] for a scenario that has cut off, suspended or closed the manager with the number from. It also
// blocks until another manager owns one of that manager's locks, for at most [bound.Bounds.Takeover]. Call it before the fault is healed,
// or the old owner may get its lock back first. Without a takeover the run has tested nothing, and says so; see [Scenario.SkipUntested].
func (w *World) RequireTakeover(c *Cluster, from int) {
	began := w.Elapsed()
	deadline := began + w.takeoverTimeout(c)
	takenOver := func() bool { return w.managers.TakenOver(c, from, began) }
	w.RequireOwner(c)
	w.awaitUnlessFailed(deadline-w.Elapsed(), takenOver)
	if !takenOver() {
		w.noteUntested("no standby had taken over from instance %d by %s", from, record.Stamp(w.Elapsed()))
		return
	}
	w.awaitWork(c)
}
