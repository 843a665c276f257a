package check

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file finds the caveats of a passed [Freshness] check: a recovery that was in time but slow, and a fault that was too short to test
// failover.

// slowFaults returns the kinds of the faults from which the view took longer than [disruption.Slow] to recover. It returns nil unless the
// manager's own long timers made the failover bound that long, and it skips faults with a user limit. If faults overlap, all of them are
// listed, because the latest of their deadlines applied.
func (m *manager) slowFaults() (kinds []string) {
	hasUserLimit := m.Timing.Within > 0
	if hasUserLimit || m.Bounds().FailoverBound(1) <= disruption.Slow {
		return nil
	}

	for _, r := range m.AllRecoveries("") {
		isSlow := r.Took > disruption.Slow && len(r.Stalls) > 0
		if !isSlow {
			continue
		}
		for _, f := range m.FaultsOn(r.Cluster) {
			isInvolved := f.IsActive(r.From) || f.To == r.From
			if isInvolved && f.Bound.Name != record.UserLimit {
				kinds = append(kinds, f.Name)
			}
		}
	}

	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// shortDisruption returns a "not tested" verdict if a member of an external cluster was disrupted for less than the staleness limit, and
// the view stalled until the member was back. Such a run does not show that the manager can fail over. For its own clusters, the harness
// reports the same thing when it heals a fault.
func (m *manager) shortDisruption(judged []record.Verdict) []record.Verdict {
	if m.Beside == 0 || m.noViewReason() != "" || hasFailed(judged, Freshness{}) {
		return nil
	}

	calm := disruption.WithoutUserLimit(m.Timing).SteadyStateLimit()
	for _, t := range m.tenures {
		for _, during := range m.all[0].disruptionsOf(t.cluster).MemberDisruptions() {
			stalledToTheEnd := func(p record.Point) bool {
				return p.Staleness > calm && p.At-p.Staleness < during.To-calm && p.At > during.To-calm
			}
			if during.Length() < m.Beside && slices.ContainsFunc(t.staleness(), stalledToTheEnd) {
				return only(runstate.ShortFault("the trouble of "+during.Why, during.Length(), m.Beside, true).Verdict)
			}
		}
	}
	return nil
}
