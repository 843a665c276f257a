package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file applies the user's limit to the manager's own keys and to its locks; userlimit_locks.go finds the periods in which a lock had
// no rightful owner. The limit only adds failures, because [OwnKeys] and [OneOwner] also apply their derived bounds.

// A lapse is a period in which an own key was missing or a lock had no rightful owner, although the manager could use etcd.
type lapse struct {
	span
	tenure *tenure
	what   string // what was wrong, such as "own key /a was missing"
	lock   string // the name of the lock, or "" for a key
	key    string // the key that was missing, or "" for a lock
	// took is the length of the period, without the time for which etcd was slow.
	took time.Duration
	// limit is the user's limit. fault is the kind of fault that it was set for, or "" if it applies to all faults.
	limit time.Duration
	fault string
	// ttl is the TTL of a lease if that TTL is the reason why the limit was missed, and otherwise zero.
	ttl time.Duration
}

// allowed returns the limit with the slack for scheduling delays in real time.
func (l lapse) allowed() time.Duration { return l.limit + l.tenure.Timing.Slack }

func (l lapse) isOverLimit() bool { return l.took > l.allowed() }

// isCausedBy reports whether the limit was missed because of a wait that ended at the given time, and that the TTL may make as long as
// longest. That is so if the rest of the lapse met the limit, and such a wait explains at least half of the lapse. For example, a TTL of
// 3 s is not to blame for a takeover that took 18 s.
func (l lapse) isCausedBy(waitEnded, longest time.Duration) bool {
	return l.isOverLimit() && l.To-waitEnded <= l.limit && l.took <= 2*longest
}

// newLapse returns the longest part of the period wrong in which the manager could use etcd. Each outage restarts the clock, as it does for
// a view, because a client has to reconnect afterwards. newLapse returns false if no user limit applies.
func (t *tenure) newLapse(wrong span, what string) (l lapse, ok bool) {
	l = lapse{span: span{From: wrong.To, To: wrong.To}, tenure: t, what: what}
	l.limit, l.fault = t.userLimitFor(wrong)

	times := t.times
	unusable := disruption.Union(t.cannotRenew, times.ReadOnly, times.ClientFaults, times.Unconfirmed, t.uncertainSpans())
	for _, part := range unusable.Without(wrong) {
		if took := part.Length() - t.delayDuring(part); took > l.took {
			l.span = part
			l.took = took
		}
	}

	if t.waitedForRenewal(l) {
		l.ttl = t.Timing.LeaseTTL
	}
	return l, l.limit > 0
}

// userLimitFor returns the user's limit for something that was wrong during a period, and the kind of fault if the limit was set for that
// kind alone. Any of the faults in that period may be the cause, so their longest limit applies, and none applies if one of them has none.
// If the period had no fault, the last fault before it counts as the cause.
func (t *tenure) userLimitFor(wrong span) (limit time.Duration, fault string) {
	var earlier, causes []record.Fault
	for _, f := range t.Faults {
		isRelevant := f.Scope.Cluster == t.cluster || f.Scope.Itself()
		switch {
		case !isRelevant || f.From > wrong.To || f.Name == runstate.SelfExitFault:
		case t.Ended(f.To) >= wrong.From:
			causes = append(causes, f)
		case len(earlier) == 0 || f.To > earlier[0].To:
			earlier = []record.Fault{f}
		}
	}
	if len(causes) == 0 {
		causes = earlier
	}
	if len(causes) == 0 {
		return t.Timing.Within, ""
	}
	if slices.ContainsFunc(causes, func(f record.Fault) bool { return f.Replaced == nil }) {
		return 0, ""
	}

	longest := slices.MaxFunc(causes, func(a, b record.Fault) int { return cmp.Compare(a.Bound.Recovery, b.Bound.Recovery) })
	return longest.Bound.Recovery, t.ownLimitOf(longest.Name, longest.Bound.Recovery)
}

// ownLimitOf returns the kind of a fault if its limit differs from the user's limit for all faults, and otherwise "".
func (m *manager) ownLimitOf(fault string, limit time.Duration) string {
	if limit == m.Timing.Within {
		return ""
	}
	return fault
}

// delayDuring returns the longest time for which the control client had to wait for etcd during a period, as in an election.
func (t *tenure) delayDuring(period span) (longest time.Duration) {
	for _, lag := range t.derivedTimes().Late {
		overlap := min(lag.To, period.To) - max(lag.From, period.From)
		longest = max(longest, min(lag.Delay, overlap))
	}
	return longest
}

// derivedTimes returns the cluster's disruptions as if the user had set no limit.
func (t *tenure) derivedTimes() disruption.Times { return t.derived().disruptionsOf(t.cluster) }

// waitedForRenewal reports whether a lapse lasted too long only because the manager noticed the loss of its lease at its next renewal.
// clientv3 renews a lease every third of its TTL, so with a TTL of 30 s, a revocation can go unnoticed for 10 s.
func (t *tenure) waitedForRenewal(l lapse) bool {
	log := t.DeliveryLog(t.cluster)
	if log == nil {
		return false
	}

	longest := t.Timing.LeaseTTL/3 + t.Timing.Election // allows for a renewal that waits for an election
	i := slices.IndexFunc(log.Marks, func(m delivery.Mark) bool { return m.What == delivery.LeaseNotFound && between(m.At, l.From, l.To) })
	return i >= 0 && l.isCausedBy(log.Marks[i].At, longest)
}

// keyLapses returns the periods in which one of the manager's own keys was missing, and a user limit applied. The time until a key first
// appears is no such period, since the limit is on recovery.
func (m *manager) keyLapses() (all []lapse) {
	if !m.HasUserLimit() {
		return nil
	}

	for _, t := range m.tenures {
		for _, s := range t.absencesWithCleanups() {
			if s.initial || s.isCleanup {
				continue
			}
			if l, ok := t.newLapse(t.certainAbsence(s), s.what.String()); ok {
				l.key = s.key
				all = append(all, l)
			}
		}
	}
	return all
}

// certainAbsence returns the period in which a key was certainly missing. The harness polls the keys, so it sees both ends of an absence
// late. The fault that deleted the key gives the exact start, and the manager's next put gives the exact end.
func (t *tenure) certainAbsence(s absence) span {
	lag := t.Timing.Election + t.Timing.Heartbeat + t.Timing.Slack
	certain := span{From: s.from, To: s.to}
	for _, k := range t.Taken {
		if k.Cluster == t.cluster && k.Key == s.key && between(k.At, s.from-lag, s.from) {
			certain.From = k.At
		}
	}
	if s.to >= t.To {
		return certain
	}

	certain.To -= lag
	if log := t.DeliveryLog(t.cluster); log != nil {
		i := slices.IndexFunc(log.LeaseEvents, func(e delivery.LeaseEvent) bool {
			return e.Action == delivery.PutKey && between(e.At, max(s.from, certain.To), s.to)
		})
		if i >= 0 {
			certain.To = log.LeaseEvents[i].At
		}
	}
	return certain
}

// overLimit returns a violation of the rule for each lapse that exceeded the user's limit.
func overLimit(broken string, lapses []lapse) (wrong []violation) {
	for _, l := range lapses {
		if !l.isOverLimit() {
			continue
		}

		t := l.tenure
		text := fmt.Sprintf("%s for %s, and your limit is %s", l.what, brief(l.took), brief(l.limit))
		if l.ttl > 0 {
			text += fmt.Sprintf(", which the lease's TTL of %s does not allow", l.ttl)
		}
		text += fmt.Sprintf("\nit lasted from %s to %s, not counting any time without etcd", record.Stamp(l.From), t.formatTime(l.To))

		excess := l.took - l.allowed()
		exceeded := l.To - excess
		v := violation{
			rule: broken, cluster: t.cluster, at: exceeded, excess: excess, text: text, topic: record.Topic{Key: l.key, Since: l.From},
			period: &record.Violation{Cluster: t.cluster, Lock: l.lock, From: exceeded, To: l.To, What: "without an owner"},
		}
		// With the length, the gate can tell a baseline that narrowly misses the limit from a change that misses it by far.
		if l.To < t.To {
			v.ending = rule.EndedLate
			v.lasted = l.took
		}
		wrong = append(wrong, v)
	}
	return wrong
}
