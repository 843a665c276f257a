package oracle

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// needlessMoves returns a violation for each time a manager left a member that was no worse than a little slow, see
// [bound.Bounds.Bearable]: a slow answer is still an answer, and the next member is no faster when all are busy. If a manager's watches end
// even while nothing is wrong, on any cluster, it may reopen them anywhere. That counts as a move only if the view claims to be out of date
// meanwhile.
func (m *manager) needlessMoves() (wrong []violation) {
	var unreported []violation
	ends := false
	for _, t := range m.tenures {
		slow, reasons := t.moveReasons()
		for _, s := range reasons.Without(t.span) {
			for _, w := range t.Moved(t.cluster, s.From+1, s.To-1) { // a move at the very start or end of a reason is excused
				to := &unreported
				if t.reportedStale(w.Opened) {
					to = &wrong
				}
				*to = append(*to, violation{rule: rule.NeedlessMove, cluster: t.cluster, at: w.Opened, text: fmt.Sprintf(
					"the watch of %s moved to %s/%s at %s needlessly: the member that it left was at worst a little slow",
					format.Value(w.Key), w.Cluster, w.Member, record.Stamp(w.Opened))})
			}
		}
		for _, calm := range trouble.Union(slices.Concat(slow, reasons)).Without(t.span) {
			ends = ends || slices.ContainsFunc(t.Watches, func(w record.Watch) bool {
				return w.Cluster == t.cluster && calm.From < w.Closed && w.Closed < calm.To
			})
		}
	}
	if !ends {
		wrong = append(wrong, unreported...)
	}
	return wrong
}

// reportedStale reports whether the view started claiming to be out of date within [bound.Bounds.Attach] before an instant.
func (t *tenure) reportedStale(at time.Duration) bool {
	return slices.ContainsFunc(t.Healths, func(h record.Health) bool {
		return h.Cluster == t.cluster && h.Said == record.SaysOutOfDate && between(h.At, at-t.Bounds().Attach(), at)
	})
}

// moveReasons returns the periods in which members were only a little slow, and those in which a manager may have a reason to leave one:
// while something worse is wrong with the cluster or a recovery from it may be under way, while several members are slow, around a leader
// change, and after it was given a new target.
func (t *tenure) moveReasons() (slow []span, why spans) {
	b := t.Bounds()
	for _, fault := range t.times.Faults {
		s := span{From: max(fault.From, t.From), To: min(fault.To, t.To)}
		if s.From < s.To && t.times.Slow(fault) {
			slow = append(slow, s)
			continue
		}
		why = append(why, span{From: fault.From, To: fault.To + b.Regain(1)})
	}
	why = append(why, t.startup()...)
	for _, l := range t.Leaders {
		if l.Cluster == t.cluster && l.At > t.From {
			why = append(why, span{From: l.At - b.Election(), To: l.At + b.LostLeader()})
		}
	}
	for _, m := range t.TargetChanges {
		if m.Cluster == t.cluster {
			why = append(why, span{From: m.At, To: m.At + t.StartBound(t.cluster)})
		}
	}
	return slow, trouble.Union(why)
}
