package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// This file finds the periods in which a lock had no rightful owner, for the user's limit; see userlimit.go.

// lockLapses returns the periods in which a lock that was wanted had no rightful owner, and a user limit applied. Each is measured for the
// manager that had the most time to take the lock.
func (m *manager) lockLapses() (all []lapse) {
	if !m.HasUserLimit() {
		return nil
	}

	claims := ownerships(m.derived().all)
	for i, o := range claims {
		claims[i] = o.rightfulPart()
	}
	for _, one := range m.all {
		for _, t := range one.tenures {
			for _, prefix := range m.LockPrefixes {
				all = append(all, t.lockLapses(claims, prefix)...)
			}
		}
	}

	slices.SortStableFunc(all, func(a, b lapse) int {
		return cmp.Or(strings.Compare(a.what, b.what), cmp.Compare(a.To, b.To), cmp.Compare(b.took, a.took))
	})
	return slices.CompactFunc(all, func(a, b lapse) bool { return a.what == b.what && a.To == b.To })
}

// lockLapses returns the lapses of the lock under one prefix that this tenure's manager could have ended.
func (t *tenure) lockLapses(claims []*ownership, prefix string) (all []lapse) {
	for _, s := range t.vacancies(claims, prefix) {
		// The harness may see a new key a little before its claim. Unless a leader came before, that moment is no takeover.
		isMoment := s.to-s.from <= t.Timing.Heartbeat+t.Timing.Observe
		followsLeader := slices.ContainsFunc(claims, func(o *ownership) bool { return o.isLeader && o.to == s.from })
		if isMoment && !followsLeader {
			continue
		}

		l, ok := t.newLapse(span{From: s.from, To: s.to}, s.what.String()+" had no rightful owner")
		if !ok {
			continue
		}
		l.lock = s.what.String()
		l.ttl = cmp.Or(t.awaitedTTL(l, prefix), l.ttl)
		all = append(all, l)
	}
	return all
}

// awaitedTTL returns the TTL of a lease that had to expire before the lock could get a new owner, if that wait has caused a lapse.
// Otherwise it returns zero.
func (t *tenure) awaitedTTL(l lapse, prefix string) time.Duration {
	for _, key := range t.Holdings {
		isOfLock := key.Cluster == t.cluster && strings.HasPrefix(key.Key, prefix)
		if !isOfLock || !between(key.To, l.From, l.To+t.Bounds().DeliveryTime()) || !t.mayHaveExpired(key) {
			continue
		}
		if _, ttl := t.leaseOf(key.Cluster, key.Lease); l.isCausedBy(key.To, ttl) {
			return ttl
		}
	}
	return 0
}

// leaseOf returns a lease of any manager, and its TTL. Both are zero if the lease is unknown.
func (m *manager) leaseOf(cluster string, id int64) (record.Lease, time.Duration) {
	for _, l := range slices.Backward(m.Leases) {
		if l.Cluster == cluster && l.ID == id {
			return l, cmp.Or(m.DeliveryLog(cluster).LeaseTTL(id), m.Timing.LeaseTTL)
		}
	}
	return record.Lease{}, 0
}

// rightfulPart returns a copy of the claim that covers only the time in which its manager was the rightful owner.
func (o *ownership) rightfulPart() *ownership {
	part := *o
	part.From = o.rightfulFrom() + time.Nanosecond // so that even an immediate takeover leaves a vacancy to measure
	part.to = max(part.From, o.rightfulUntil())
	part.Granted = false // part.to is final, so vacancies must not move it back to the last renewal
	return &part
}

// rightfulFrom returns when the claim began. If the harness has inferred the claim from a program's lines of work, the program has owned
// the lock since its key took the lock, even if its next job was not yet due.
func (o *ownership) rightfulFrom() time.Duration {
	m := o.owner
	if m.Lock.Cluster == "" || m.leadsByCommand() {
		return o.From
	}
	for _, turn := range m.Turns() {
		if turn.Manager == m.Manager && between(o.From, turn.From, m.Ended(turn.To)) {
			return turn.From
		}
	}
	return o.From
}

// rightfulUntil returns when the manager stopped being the rightful owner. That is normally when it gave up its claim, or lost its key.
//
// A leader that loses its lease because it cannot renew it stops counting earlier, when the fault began that kept it from renewing. For
// example, if a leader with a TTL of 30 s is cut off, its service is without a working leader for 30 s, and not only for the moment
// between the expiry and the next claim. A leader that keeps its lease through a fault stays the rightful owner throughout.
func (o *ownership) rightfulUntil() time.Duration {
	m := o.owner
	end := o.to
	if o.key != nil {
		end = min(end, m.Ended(o.key.To))
	}
	if o.deletedAt >= 0 {
		return min(end, o.deletedAt)
	}

	lease, isLost := o.lostLease(end)
	if !isLost {
		return end
	}
	until := min(end, cmp.Or(lease.Unanswered, end))
	for _, f := range m.FaultsOn(o.Cluster) {
		if f.From >= lease.Renewed && f.IsActive(end) {
			until = min(until, f.From)
		}
	}
	return until
}

// lostLease returns the lease of a claim that ended at the given time, and whether the claim ended because a leader could not renew it.
func (o *ownership) lostLease(end time.Duration) (lease record.Lease, isLost bool) {
	m := o.owner
	if o.Granted { // a Lease object of Kubernetes expires one TTL after its last renewal
		return record.Lease{Renewed: o.Until - m.Timing.LeaseTTL}, end == o.Until
	}

	lease, _ = m.leaseOf(o.Cluster, o.Lease)
	hasExpired := o.key != nil && m.mayHaveExpired(*o.key)
	wasUnrenewed := hasExpired || lease.Unanswered > 0
	return lease, wasUnrenewed && o.isLeader && !m.isEnd(end)
}
