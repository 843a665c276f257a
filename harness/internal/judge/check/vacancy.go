package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// releaseTenure returns the tenure in which the owner voluntarily released the lock. It returns nil if the claim ended because the owner
// was closed, was itself the target of a fault, or was given new endpoints or certificates. It also returns nil for a Lease object, whose
// holder is assumed to want to keep it.
func (o *ownership) releaseTenure() *tenure {
	if o.Granted {
		return nil
	}
	calm := o.owner.Bounds().DeliveryTime()
	for _, t := range o.owner.tenures {
		if t.cluster != o.Cluster || o.From < t.From || o.From >= t.To {
			continue
		}
		replaced := slices.ContainsFunc(t.TargetChanges, func(m record.TargetChange) bool {
			duringClaim := o.From < m.At && m.At <= o.to+calm
			return m.Cluster == t.cluster && duringClaim && o.to < m.At+t.StartBound(t.cluster)
		})
		if o.to+calm < t.To && !replaced && !disruption.Union(t.times.ClientFaults).Contains(o.to) {
			return t
		}
	}
	return nil
}

// releasedCleanly reports whether the owner released the lock while nothing was wrong, without reporting an error. An owner whose
// key a fault has deleted has lost the lock, even if it only notices that at its next renewal, when the cluster has long been healthy.
func (o *ownership) releasedCleanly() bool {
	if between(o.deletedAt, o.From, o.to) {
		return false
	}

	t := o.releaseTenure()
	return t != nil && !t.disrupted.Contains(o.to) && !slices.ContainsFunc(t.Errors, func(e record.ViewError) bool {
		return e.Cluster == o.Cluster && o.to <= e.At && e.At <= o.to+t.Bounds().DeliveryTime()
	})
}

// checkEarlyRelease returns a violation if a leader gave up its lock although its lease had been granted or renewed within the last half of
// its TTL. During a disruption, a release within one request timeout of that renewal is exempt, because no renewal can have timed out by
// then. So is a release after a renewal that got no response for two request timeouts, or after an unanswered first renewal, at which
// clientv3 ends a session early.
func (o *ownership) checkEarlyRelease(all []*ownership) []violation {
	t := o.releaseTenure()
	if t == nil || o.deletedAt >= 0 || !o.isLeader || o.continues() {
		return nil
	}
	lease := record.Lease{Renewed: -1}
	// Find the most recently renewed lease that may belong to the claim. The harness may not have seen which lease a very short claim used.
	for _, l := range o.owner.Leases {
		isOwn := l.Cluster == o.Cluster && l.Manager == o.owner.Manager && l.At <= o.to
		mayBeOfClaim := o.Lease == 0 || l.ID == o.Lease
		if isOwn && mayBeOfClaim && l.Renewed > lease.Renewed {
			lease = l
		}
	}
	since := o.to - lease.Renewed
	// In real time, the claim may really have ended up to Slack after the harness last saw it, so check that time too.
	disrupted := t.disrupted.Contains(o.to) || t.disrupted.Contains(o.to+t.Timing.Slack)
	if lease.Renewed < 0 || since > t.Timing.LeaseTTL/2 || disrupted && since <= t.Timing.RequestTimeout {
		return nil // renewals may have been failing for a long time, or none can have failed yet
	}
	isFirstRenewal := lease.Renewed == lease.At
	waitedInVain := lease.Unanswered > 0 && (isFirstRenewal || o.to-lease.Unanswered > 2*t.Timing.RequestTimeout)
	if disrupted && waitedInVain {
		return nil
	}
	until := o.owner.End
	for _, other := range slices.Backward(all) {
		if other.Cluster == o.Cluster && other.Lock == o.Lock && other.From > o.to {
			until = other.From
		}
	}
	state := "was fresh: renewed"
	if lease.Renewed == lease.At {
		state = "had only been granted"
	}
	text := fmt.Sprintf("%s gave up %s at %s, although its lease %s at %s (%s)",
		o.owner.Who(), o.Lock, record.Stamp(o.to), state, record.Stamp(lease.Renewed), o.describeKey())
	first := o.owner.firstError(o.Cluster, o.to, o.to+o.owner.Bounds().DeliveryTime())
	if first.text != "" {
		text += "\nits " + first.text
	}
	return []violation{{
		finding: findingNoOwner, rule: rule.ClaimDropped, trigger: first.kind,
		cluster: o.Cluster, at: o.to, excess: until - o.to, situation: o.situation(o.to), text: text, topic: o.topic(o.to),
	}}
}

// checkVacancy returns the worst period in which a lock that was wanted had no owner for longer than [bound.Bounds.Takeover], although a
// manager could have held a lease.
func checkVacancy(managers []*manager, all []*ownership) []violation {
	first := managers[0]
	if first.Timing.LeaseTTL == 0 {
		return nil // without the TTL, the time that a takeover may need is unknown
	}
	allowed := record.Limit{Max: first.Bounds().Takeover(), Why: "time for the lease to expire and a successor to notice"}
	var f limitCheck
	var successor *manager // a manager that could have taken over
	for _, m := range managers {
		before := f.worst
		for _, t := range m.tenures {
			for _, prefix := range m.LockPrefixes {
				for _, s := range t.vacancies(all, prefix) {
					f.add(t, s.segments(t), func(at time.Duration) (record.Limit, bool) {
						return allowed, !t.startingOrRecovering.Contains(at)
					})
				}
			}
		}
		if f.worst != before {
			successor = m
		}
	}
	if f.violations == 0 {
		return nil
	}
	l := f.worst
	owned := time.Duration(0) // when the last owner acquired the lock
	for _, o := range all {
		if o.Cluster == l.cluster && o.Lock.String() == l.what.String() && o.to <= l.from {
			owned = o.From
		}
	}
	none := "no client owned " + l.what.String()
	if first.Kubernetes.IsReplica {
		none = "no replica led"
	}
	text := fmt.Sprintf("%s for %s, from %s to %s (allowed until %s: %s)",
		none, l.formatLength(), record.Stamp(l.from), successor.formatTime(l.to), record.Stamp(l.at), allowed.Why)
	trigger := ""
	for _, m := range managers {
		if e := m.firstError(l.cluster, owned, l.at); e.text != "" {
			text += fmt.Sprintf("\n%s's %s", m.Who(), e.text)
			trigger = cmp.Or(trigger, e.kind)
		}
	}
	return []violation{{
		finding: findingNoOwner, trigger: trigger, cluster: l.cluster, at: l.at, excess: l.excess, text: text,
		ending: endingAt(l.to, successor), lasted: l.to - l.from,
		topic:     record.Topic{Key: l.key, IsLock: true, Manager: cmp.Or(first.firstInQueue(l), successor.Manager), Since: l.from},
		situation: fmt.Sprintf("%s could have taken over: %s", successor.Who(), successor.Situation(l.cluster, l.at)),
		period:    &record.Violation{Cluster: l.cluster, Lock: l.what.String(), From: l.at, To: l.to, What: "without an owner"},
	}}
}

// firstInQueue returns the number of the manager that had the oldest key of a vacant lock when the vacancy exceeded its limit, or zero if
// no manager had a key. That manager should have claimed the lock or released it, and the others were right to wait.
func (m *manager) firstInQueue(vacancy measurement) int {
	for _, h := range m.Holdings {
		isOfLock := h.Cluster == vacancy.cluster && strings.HasPrefix(h.Key, vacancy.key)
		i := slices.IndexFunc(m.Leases, func(l record.Lease) bool { return l.Cluster == h.Cluster && l.ID == h.Lease })
		if isOfLock && i >= 0 && between(vacancy.at, h.From, m.Ended(h.To)) {
			return m.Leases[i].Manager
		}
	}
	return 0
}

// vacancies returns the periods of a tenure in which the lock under a key prefix was wanted but had no owner.
func (t *tenure) vacancies(all []*ownership, prefix string) (vacant []absence) {
	name, owned, wanted := "the lock or leadership under "+format.Value(prefix), []span{}, []span{}
	for _, o := range all {
		if o.Cluster != t.cluster || !strings.HasPrefix(o.Key, prefix) {
			continue
		}
		to := o.to
		// If a Lease object expired, its holder may have stopped working right after its last renewal, so count the vacancy from then.
		if o.Granted && to == o.Until {
			to = max(o.From, to-t.Timing.LeaseTTL)
		}
		if name, owned = o.Lock.String(), append(owned, span{From: o.From, To: to}); o.isLeader {
			wanted = append(wanted, span{From: max(o.From, t.From), To: t.To})
		}
	}
	for _, h := range t.Holdings {
		if h.Cluster == t.cluster && strings.HasPrefix(h.Key, prefix) {
			wanted = append(wanted, span{From: max(h.From, t.From), To: min(t.Ended(h.To), t.To)})
		}
	}
	covered := disruption.Union(owned, t.times.ClientFaults)
	for _, w := range disruption.Union(slices.DeleteFunc(wanted, func(s span) bool { return s.From >= s.To })) {
		for _, s := range covered.Without(w) {
			vacant = append(vacant, absence{key: prefix, from: s.From, to: s.To, what: lockName(name)})
		}
	}
	return vacant
}

// lockName is the name of a lock or a leadership.
type lockName string

func (n lockName) String() string { return string(n) }
