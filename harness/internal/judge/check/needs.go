package check

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A needer is a check that can ask the harness to keep a run going, because a run that ended too early would not test it. The other checks
// judge whatever the run happens to contain.
type needer interface {
	Check
	// needs returns what the check has yet to observe, given the record so far. It is called with the first manager, and answers for all
	// managers. The harness calls it repeatedly, so the deadlines that it returns must eventually stop moving, or the run never ends.
	needs(*manager, Wait) []Need
}

// Needs returns what the checks have yet to observe in a run that is in progress. The result includes needs whose deadlines have passed, so
// that the caller can report them as not tested.
//
// failed reports whether one of those checks has already failed. It is only ever set for a manager that is a black box, meaning that it has
// no view or is a separate program. Waiting longer cannot change the outcome then, so every need expires at once unless it is marked Always
// or Fixed.
func Needs(r *record.Record, w Wait) (needs []Need, failed bool) {
	if w.Measures {
		r = r.WithoutUserLimit()
	}

	all := newManagers(r)
	var needers []Check
	for _, o := range All() {
		fitsStage := (w.Stage == StageRecovery) == (o == Recovery{})
		if o, ok := o.(needer); ok && fitsStage && all[0].hasEvidenceFor(o) {
			needers = append(needers, o)
			for _, n := range o.needs(all[0], w) {
				n.Check = o.Name()
				needs = append(needs, n)
			}
		}
	}
	failed = all[0].isBlackBox() && slices.ContainsFunc(judgeAll(all, needers), func(v record.Verdict) bool {
		// A failure is final only once the control reads that were in flight have ended, since those may yet reveal an outage.
		isFinal := v.At+disruption.ControlTimeout(r.Timing) < r.End
		// A key or an owner that has only missed the user's limit may never return, so keep waiting for that worse failure.
		return v.Outcome == record.Failed && isFinal && !rule.IsOverLimit(v.Rule)
	})
	for i, n := range needs {
		if failed && !n.Always && !n.Fixed {
			needs[i].Until = min(n.Until, r.End)
		}
	}
	return needs, failed
}

// isBlackBox reports whether the harness can learn what the manager does in the background, and how often, only from its etcd traffic. That
// is the case for a manager without a view, and for a separate program other than a Kubernetes controller.
func (m *manager) isBlackBox() bool { return m.Viewless || m.Outlives && !m.Kubernetes.IsReplica }

// openTenures returns the tenures that have not ended, for all managers. If cluster is not empty, it returns only that cluster's tenures.
func (m *manager) openTenures(cluster string) (open []*tenure) {
	for _, one := range m.all {
		for i, t := range one.tenures {
			lasts := one.Tenures[i].To < 0 && one.ManagerClose < 0
			if lasts && (cluster == "" || cluster == t.cluster) {
				open = append(open, t)
			}
		}
	}
	return open
}

// inOutage reports whether the cluster has an outage at the end of the record, which for a run in progress means now.
func (t *tenure) inOutage() bool {
	return slices.ContainsFunc(t.times.Outages, func(s span) bool { return s.To == t.End })
}

// awaitsDelayedEffects reports whether w is a wait whose purpose is to let slow failures, such as an expiring lease, show up. The harness
// makes such a wait before it heals a fault, and again at the end of the run.
func awaitsDelayedEffects(w Wait) bool {
	return w.Stage == StageFault || w.Stage == StageEnd
}

// lateRecoveryNeeds extends a run in which a separate program is still failing the check o, so that the verdict can say whether the program
// recovered late or not at all. The extra wait ends at most [bound.Bounds.Overtime] after a fault last started or ended.
func lateRecoveryNeeds(o Check, m *manager, w Wait, what string) []Need {
	isProgram := m.isBlackBox() && m.Outlives
	if w.Stage != StageOvertime || !isProgram || len(m.Faults) == 0 {
		return nil
	}
	lasts := func(wrong record.Violation) bool { return wrong.To+m.Bounds().SteadyStateLimit() > m.End }
	if !slices.ContainsFunc(judgeAll(m.all, []Check{o}), func(v record.Verdict) bool { return slices.ContainsFunc(v.Violations, lasts) }) {
		return nil
	}
	return []Need{{What: what, Until: min(m.lastFaultChange(), w.From) + m.Bounds().Overtime(), Always: true}}
}

// lastFaultChange returns when a fault last began or ended.
func (m *manager) lastFaultChange() (at time.Duration) {
	for _, f := range m.Faults {
		at = max(at, f.From, f.To)
	}
	return at
}
