package oracle

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// waiter is a check that a short run would not test. The other checks judge whatever a run gives them.
type waiter interface {
	Oracle
	// needs returns the evidence that the check lacks at the end of the record. It gets the first manager, and answers for all. It must not
	// postpone a deadline forever.
	needs(*manager, evidence.Wait) []evidence.Need
}

// Needs returns what the checks still need of a run that is under way, including what they no longer wait for. failed means that one of
// them has failed a manager that is judged on the wire. Its user has a result then, so most waits end at once.
func Needs(r *record.Record, w evidence.Wait) (needs []evidence.Need, failed bool) {
	all := newManagers(r)
	var waiters []Oracle
	for _, o := range All() {
		fitsStage := (w.Stage == evidence.Recovery) == (o == Recovery{})
		if o, ok := o.(waiter); ok && fitsStage && all[0].hasEvidenceFor(o) {
			waiters = append(waiters, o)
			for _, n := range o.needs(all[0], w) {
				n.Check = o.Name()
				needs = append(needs, n)
			}
		}
	}
	failed = all[0].isOnWire() && slices.ContainsFunc(judgeAll(all, waiters), func(v record.Verdict) bool {
		return v.Outcome == record.Failed && v.At+trouble.ControlTimeout(r.Timing) < r.End // no request in flight can excuse it
	})
	for i, n := range needs {
		if failed && !n.Always && !n.Fixed {
			needs[i].Until = min(n.Until, r.End)
		}
	}
	return needs, failed
}

// isOnWire reports whether only its etcd traffic shows what the manager does in the background, and how often.
func (m *manager) isOnWire() bool { return m.Viewless || m.Outlives && !m.Replica }

// current returns the tenures of all managers that have not ended. An empty cluster means any.
func (m *manager) current(cluster string) (open []*tenure) {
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

// due returns when the manager must have recovered from what happened before a wait. Unlike [record.Record.Deadline], it does not follow
// a control client that keeps losing the cluster.
func (t *tenure) due(w evidence.Wait) time.Duration {
	limit := w.From + t.StartBound(t.cluster)
	for _, s := range slices.Concat(t.times.Changed, t.times.Recovery) {
		limit = max(limit, w.From+s.Length())
	}
	return min(t.Deadline(t.cluster, w.From), limit)
}

// latestDue returns when all of these tenures are due.
func latestDue(all []*tenure, w evidence.Wait) time.Duration {
	due := w.From
	for _, t := range all {
		due = max(due, t.due(w))
	}
	return due
}

// isUnreachable reports whether the control client cannot read now, see [record.LostReach].
func (t *tenure) isUnreachable() bool {
	return slices.ContainsFunc(t.times.Unreadable, func(s span) bool { return s.To == t.End })
}

// isSettling reports whether a wait is one in which delayed problems get time to show.
func isSettling(w evidence.Wait) bool { return w.Stage == evidence.Fault || w.Stage == evidence.End }

// overtime tells a late recovery from none: while a program is still failing a check, everything stays as it is, for at most
// [bound.Bounds.Overtime] since the last change.
func overtime(o Oracle, m *manager, w evidence.Wait, what string) []evidence.Need {
	isProgram := m.isOnWire() && m.Outlives
	if w.Stage != evidence.Overtime || !isProgram || len(m.Faults) == 0 {
		return nil
	}
	lasts := func(wrong record.Wrong) bool { return wrong.To+m.Bounds().Usual() > m.End }
	if !slices.ContainsFunc(judgeAll(m.all, []Oracle{o}), func(v record.Verdict) bool { return slices.ContainsFunc(v.Wrong, lasts) }) {
		return nil
	}
	return []evidence.Need{{What: what, Until: min(m.lastFaultChange(), w.From) + m.Bounds().Overtime(), Always: true}}
}

// lastFaultChange returns when a fault last began or ended.
func (m *manager) lastFaultChange() (at time.Duration) {
	for _, f := range m.Faults {
		at = max(at, f.From, f.To)
	}
	return at
}
