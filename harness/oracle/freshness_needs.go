package oracle

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/probes"
	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// needs waits for a late view until it is staler than allowed, and keeps a fault active until it has put the manager to the test.
func (o Freshness) needs(m *manager, w evidence.Wait) []evidence.Need {
	var needs []evidence.Need
	if isSettling(w) { // by then each of the manager's recurring tasks has run once
		round := min(m.Timing.Stay, m.Bounds().Round())
		needs = append(needs, evidence.Need{What: "a round of the manager's tasks", Until: w.From + round, Fixed: true})
	}
	for _, t := range m.current(w.Cluster) {
		switch {
		case w.Stage == evidence.Update && t.Manager == w.Manager:
			needs = append(needs, evidence.Need{What: "an update to be shown", Until: t.staleAt(w), Fixed: true})
		case w.Stage == evidence.Lasting && t.manager == m:
			needs = append(needs, t.lastingNeeds(w)...)
		case w.Stage == evidence.Fault && t.manager == m && !t.isBusy(w.Active):
			need := evidence.Need{What: "an update to be delivered", Until: t.due(w), Always: true}
			if !t.isUnreachable() {
				need.Untested = fmt.Sprintf("after %s began, the client kept no key in %s and got no update, nor did it have to",
					w.Fault.Text, t.cluster)
			}
			needs = append(needs, need)
		case w.Stage == evidence.Overtime && t.manager == m && w.Fault.To < 0 && m.isOnWire() && t.isUnreachable():
			need := evidence.Need{
				What: "a member that answers", Always: true, Starved: t.starvation(),
				Until: w.Fault.From + trouble.Derived(m.Timing).Regain(1), // an election is over by then
			}
			if need.Starved == 0 {
				need.Untested = w.Fault.Text + " left the client no endpoint that works, so it could only recover after the fault"
			}
			needs = append(needs, need)
		}
	}
	return append(needs, overtime(o, m, w, "a late recovery")...)
}

// maxPostponements is how many recoveries a run waits for in a row. On an overloaded link, the control client loses and regains the cluster
// again and again.
const maxPostponements = 8

// staleAt returns when a view that shows no more updates is certainly staler than allowed.
func (t *tenure) staleAt(w evidence.Wait) time.Duration {
	margin := t.Bounds().Usual() + t.Timing.Load
	if !probes.ViewFails(t.Record) { // a failing probe excuses the view for as long as it fails, and [Availability] waits for that
		margin = t.CalmAt(t.cluster, t.End) + t.Timing.Load
	}
	if !t.Timing.Virtual() { // in real time, the control client may still have requests in flight
		margin = max(margin, trouble.ControlTimeout(t.Timing))
	}
	deadline := t.Deadline(t.cluster, w.From)
	if deadline == t.End { // no client can read, or no member sends updates
		deadline = t.due(w)
	}
	deadline = min(deadline, t.due(w)+maxPostponements*t.Bounds().Regain(1))
	if t.hasPromises() { // if a tight limit ended the fault during an election, that would look like an outage
		deadline = max(deadline, min(t.lastFaultChange(), w.From)+trouble.Derived(t.Timing).Failover())
	}
	return deadline + margin
}

// isBusy reports whether a fault that took effect at an instant has something to disturb. Without a view or a probe, that takes a lock, a
// key that is kept, or an update.
func (t *tenure) isBusy(since time.Duration) bool {
	isObserved := !t.Viewless || hasProbes(t.all)
	if isObserved || t.Lock.Cluster == t.cluster || t.upkeep().Keys > 0 {
		return true
	}
	log := t.DeliveryLog(t.cluster)
	return log != nil && slices.ContainsFunc(t.Commits, func(c record.Commit) bool {
		isLaterWrite := c.Cluster == t.cluster && c.Begun > since && c.Key != ""
		return isLaterWrite && log.HasSeen(writeOf(c))
	})
}
