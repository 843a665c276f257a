package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// needlessMoves returns a violation for each time that the manager moved a watch away from a member that was healthy or only a little slow;
// see [bound.Bounds.Bearable]. Such a move does not help, because the next member is no faster when all are busy.
//
// Some managers close their watches routinely, even on a healthy cluster, and may reopen them on any member. For those, a move counts only
// if the view began to claim to be out of date just before it.
func (m *manager) needlessMoves() (wrong []violation) {
	var unreported []violation
	ends := false
	for _, t := range m.tenures {
		slow, reasons := t.moveReasons()
		for _, s := range reasons.Without(t.span) {
			// Shrink the span by a nanosecond at each end, to allow a move at the very moment when a reason to move begins or ends.
			for _, w := range t.Moved(t.cluster, s.From+1, s.To-1) {
				to := &unreported
				if t.reportedStale(w.Opened) {
					to = &wrong
				}
				*to = append(*to, violation{rule: rule.NeedlessMove, cluster: t.cluster, at: w.Opened, text: fmt.Sprintf(
					"the watch of %s moved to %s/%s at %s needlessly: the member that it left was at worst a little slow",
					format.Value(w.Key), w.Cluster, w.Member, record.Stamp(w.Opened))})
			}
		}
		for _, calm := range disruption.Union(slices.Concat(slow, reasons)).Without(t.span) {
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

// moveReasons returns the periods in which a fault only made members a little slow, and the periods in which the manager may have a good
// reason to move to another member. Those are its startup, any worse fault and the failover bound after it, the time around a leader
// change, and the time after it was given new endpoints or certificates.
func (t *tenure) moveReasons() (slow []span, why spans) {
	b := t.Bounds()
	for _, fault := range t.times.Faults {
		s := span{From: max(fault.From, t.From), To: min(fault.To, t.To)}
		if s.From < s.To && t.times.Slow(fault) {
			slow = append(slow, s)
			continue
		}
		why = append(why, span{From: fault.From, To: fault.To + b.FailoverBound(1)})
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
	return slow, disruption.Union(why)
}
