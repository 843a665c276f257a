package check

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// needs implements [needer]. It keeps the run going until it is certain whether a late view exceeds its staleness limit, and it keeps a
// fault active until the fault has had a chance to affect the manager.
func (o Freshness) needs(m *manager, w Wait) (needs []Need) {
	if awaitsDelayedEffects(w) {
		needs = append(needs, m.roundNeed(w))
	}
	for _, t := range m.openTenures(w.Cluster) {
		switch {
		case w.Stage == StageUpdate && t.Manager == w.Manager:
			needs = append(needs, t.updateNeed(w))
		case w.Stage == StageLasting && t.manager == m:
			needs = append(needs, t.lastingNeeds(w)...)
		case w.Stage == StageFault && t.manager == m && !t.hasWorkToDisturb(w.Active):
			needs = append(needs, t.deliveryNeed(w))
		case w.Stage == StageOvertime && t.manager == m && t.mayAwaitElection(w.Fault):
			needs = append(needs, t.electionNeed(w))
		}
	}
	return append(needs, lateRecoveryNeeds(o, m, w, "a late recovery")...)
}

// roundNeed waits until each of the manager's periodic tasks has run once, since any of them may expose a bug. Timing.Stay caps this wait.
func (m *manager) roundNeed(w Wait) Need {
	round := min(m.Timing.Stay, m.Bounds().Round())
	return Need{What: "a round of the manager's tasks", Until: w.From + round, Fixed: true}
}

// updateNeed waits for the view to show an update.
func (t *tenure) updateNeed(w Wait) Need {
	return Need{What: "an update to be shown", Until: t.updateDeadline(w), Fixed: true}
}

// deliveryNeed keeps a fault active until etcd delivers an update to the manager. It applies while the fault has had nothing to disturb,
// because healing the fault then would let the manager pass untested.
func (t *tenure) deliveryNeed(w Wait) Need {
	need := Need{What: "an update to be delivered", Until: t.recoveryDeadline(w), Always: true}
	if !t.inOutage() {
		need.Untested = fmt.Sprintf("after %s began, the client kept no key in %s and got no update, nor did it have to",
			w.Fault.Text, t.cluster)
	}
	return need
}

// mayAwaitElection reports whether electionNeed applies: the manager is a black box, its cluster is in an outage, and f is still active.
func (t *tenure) mayAwaitElection(f record.Fault) bool {
	isActive := f.To < 0
	return isActive && t.isBlackBox() && t.inOutage()
}

// electionNeed keeps a fault active during an outage, because the outage may be only a leader election, after which the manager has to
// recover despite the fault. It waits for at most the default failover bound, which is meant to be longer than an election.
func (t *tenure) electionNeed(w Wait) Need {
	need := Need{
		What: "a member that answers", Always: true, Starved: t.starvation(),
		Until: w.Fault.From + disruption.WithoutUserLimit(t.Timing).FailoverBound(1),
	}
	if need.Starved == 0 {
		need.Untested = w.Fault.Text + " left the client no endpoint that works, so it could only recover after the fault"
	}
	return need
}

// hasWorkToDisturb reports whether the manager does anything in this cluster that a fault could disturb. A manager with a view or a probe
// always does. Any other manager must use a lock, keep a key of its own, or have received an update that began after since.
func (t *tenure) hasWorkToDisturb(since time.Duration) bool {
	isObserved := !t.Viewless || hasProbes(t.all)
	if isObserved || t.Lock.Cluster == t.cluster || t.upkeep().Keys > 0 {
		return true
	}
	return HasUpdate(t.Record, t.cluster, since)
}
