package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about leases, and the keys under them.

// missingSince returns since when one of the client's own keys had been missing at the failure.
func (f *failure) missingSince() (from time.Duration) {
	for _, k := range f.Keys {
		switch {
		case k.Cluster != f.v.Cluster || k.At > f.v.At:
		case len(k.Missing) == 0:
			from = 0
		case from == 0:
			from = k.At
		}
	}
	return from
}

// leases returns the leases that a client had been granted in the cluster by the failure.
func (f *failure) leases(manager int) []record.Lease {
	return slices.DeleteFunc(slices.Clone(f.Leases), func(l record.Lease) bool {
		return l.Cluster != f.v.Cluster || l.Manager != manager || l.At > f.v.At
	})
}

// grantedSince reports whether the client got a lease between an instant and the failure. The harness sees a missing key a little late.
func (f *failure) grantedSince(since time.Duration) bool {
	return slices.ContainsFunc(f.leases(f.Manager), func(l record.Lease) bool { return l.At >= since-f.Timing.Election-f.Bounds().Calm() })
}

// lostLease returns the lease whose loss has cost the client its key, if it has got no other since.
func (f *failure) lostLease() (lost record.Lease, ok bool) {
	from := f.missingSince()
	t, _ := f.TenureAt(f.v.Cluster, f.v.At)
	for _, l := range f.leases(f.Manager) {
		current := f.Outlives || l.Renewed >= t.From // a program registers before it is ready
		if current && l.Renewed < from && l.Renewed >= lost.Renewed {
			lost, ok = l, true
		}
	}
	return lost, ok && f.hasRule(rule.OwnKeyLate) && !f.grantedSince(from)
}

// renewsLostLease reports whether the client kept sending renewals after its key was gone, and etcd never told it that the lease was too.
func (f *failure) renewsLostLease() bool {
	l, lost := f.lostLease()
	renewals := f.countSent(record.Requests, "keepalive", f.missingSince()+time.Second, max(f.v.At, f.violation.To))
	return lost && renewals > 0 && len(f.markTimes(delivery.LeaseNotFound, l.Renewed)) == 0
}

// tenureEnd returns until when the run observed the process that failed.
func (f *failure) tenureEnd() time.Duration {
	if t, ok := f.TenureAt(f.v.Cluster, f.v.At); ok {
		return f.Until(t)
	}
	return f.v.At
}

// missingUntil returns for how long the run saw the client do without its key: until its tenure ended, or until a later fault that may
// have made it start over. ok is false if the key came back before that, so that the client was only late.
func (f *failure) missingUntil() (until time.Duration, ok bool) {
	until = f.tenureEnd()
	i := slices.IndexFunc(f.Keys, func(k record.Keys) bool {
		return k.Cluster == f.v.Cluster && f.v.At < k.At && k.At < until && len(k.Missing) == 0
	})
	if i < 0 {
		return until, true
	}
	for _, fault := range f.FaultsOn(f.v.Cluster) {
		if f.v.At < fault.From && fault.From < f.Keys[i].At {
			return fault.From, true
		}
	}
	return until, false
}

// mayBeStuck reports whether the client may have been waiting for a bad member during a period. With unsent, only a request counts that
// could not reach the member, since the others are seen.
func (f *failure) mayBeStuck(from, to time.Duration, unsent bool) bool {
	return slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool {
		inForce := fault.From < to && from < f.Ended(fault.To)
		// What these faults have swallowed stays unanswered after they end.
		lasting := fault.From < to && slices.Contains([]string{"HalfOpen", "DropAnswer", "DropKeepAlives"}, fault.Name)
		return inForce && fault.Scope.Itself() || slices.ContainsFunc(f.Connections, func(c record.Connection) bool {
			open := c.Cluster == f.v.Cluster && c.Opened < min(to, f.Ended(fault.To)) && from < f.Ended(c.Closed)
			return open && (inForce || lasting) && slices.Contains(fault.Hurt(), c.Member) && (!unsent || f.dropsTraffic(fault, c.Member))
		})
	})
}

// mayBackOff reports whether the client may have been waiting to dial again at an instant. A backoff that doubles never pauses for longer
// than it has been failing.
func (f *failure) mayBackOff(since, at time.Duration) bool {
	return !f.connected(at) && f.countSent(record.Dials, "", (since+at)/2, at) > 0
}

// couldAct reports whether the client was free to send a request to etcd for a while before an instant. since is when it last succeeded.
func (f *failure) couldAct(since, until time.Duration, unsent bool) bool {
	from := until - f.Timing.RequestTimeout
	then := *f
	then.v.At = until
	if then.hindered(from) {
		return false
	}

	return !f.mayBeStuck(from, until, unsent) && (unsent || !f.mayBackOff(since, until))
}

// marked reports whether any client's log has a mark.
func (f *failure) marked(what string) bool {
	return slices.ContainsFunc(f.all, func(m *record.Record) bool {
		return slices.ContainsFunc(m.Clusters, func(c record.Cluster) bool {
			log := m.DeliveryLog(c.Name)
			return log != nil && slices.ContainsFunc(log.Marks, func(mark delivery.Mark) bool { return mark.What == what })
		})
	})
}

// of returns the same failure with the record of another client.
func (f *failure) of(m *record.Record) *failure {
	other := *f
	if other.Record, other.log = m, m.DeliveryLog(f.v.Cluster); other.log == nil {
		other.log = delivery.New()
	}
	return &other
}

// leaseOnDeadConnection returns the facts of no-keepalive for a client that has lost its lease, and whose only connections lead nowhere.
func leaseOnDeadConnection(f *failure) (text string) {
	if _, lost := f.lostLease(); !lost || f.renewsLostLease() {
		return ""
	}
	for _, c := range f.Connections {
		if c.Cluster != f.v.Cluster || c.Opened > f.v.At || f.Ended(c.Closed) < f.v.At {
			continue
		}
		waits := append(slices.Clone(c.Waits), record.Silence{From: c.Since, To: f.End})
		i := slices.IndexFunc(waits, func(w record.Silence) bool {
			return 0 <= w.From && w.From+f.Bounds().DeadConnection() < f.v.At && f.v.At <= w.To
		})
		dead := slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool {
			return c.Opened < fault.From && fault.From < f.v.At && slices.Contains(fault.Hurt(), c.Member) &&
				f.dropsTraffic(fault, c.Member) && (fault.InForce(f.v.At) || fault.Name == "HalfOpen")
		})
		if !dead || i < 0 || slices.ContainsFunc(c.Pings, func(at time.Duration) bool { return at > waits[i].From }) {
			return ""
		}
		text = fmt.Sprintf("Its lease expired while it waited on the silent connection to %s, where it sent no ping for %s.",
			c.Member, rounded(f.v.At-waits[i].From))
	}
	return text
}

func ttlUnit(f *failure) string {
	isLease := func(left record.Leftover) bool { _, ok := f.leftLease(left); return ok }
	if f.hasRule(rule.LeftInCluster) && f.marked(delivery.TTLInMilliseconds) && slices.ContainsFunc(f.Left, isLease) {
		return "It renewed a lease as often as if its TTL were in milliseconds, and left a lease that will not expire for a long time."
	}
	return byRule(rule.AbsurdTTL)(f)
}

func keyNotRewritten(f *failure) string {
	from, leases := f.missingSince(), f.leases(f.Manager)
	until, stayed := f.missingUntil()
	if !f.hasRule(rule.OwnKeyLate) || len(leases) == 0 || !stayed || !f.couldAct(from, until, true) {
		return ""
	}
	last, deleted := leases[len(leases)-1], false
	for _, fault := range f.FaultsOn(f.v.Cluster) {
		deleted = deleted || fault.Name == "DeleteKeys" && last.At < fault.From && fault.From <= from
		// A write during a fault may have been the key's.
		start, end := max(fault.From, last.At, from-f.Timing.Election), min(f.Ended(fault.To), until)
		if len(fault.Hurt()) > 0 && start < end &&
			f.countSent(record.Requests, "put", start, end)+f.countSent(record.Requests, "txn", start, end) > 0 {
			return ""
		}
	}
	switch {
	case last.Renewed < f.v.At-f.Timing.LeaseTTL || last.Renewed <= max(from, last.At):
	case last.At > from && last.At < f.v.At-f.Bounds().Attach():
		return fmt.Sprintf("It got a new lease at %s and kept renewing it, but did not put its key again.", record.Stamp(last.At))
	case deleted:
		return fmt.Sprintf("Its key was deleted at %s, and it kept renewing the lease.", record.Stamp(from))
	}
	return ""
}

func renewalsStopped(f *failure) string {
	l, ok := f.lostLease()
	until, stayed := f.missingUntil()
	from, to := l.Renewed+f.Timing.LeaseTTL*2/3, l.Renewed+f.Timing.LeaseTTL
	// A client that tries again after the expiry renews too rarely, but has not stopped.
	tries := f.countSent(record.Requests, "keepalive", from, max(to, until))
	if !f.connected(to) { // otherwise it is gRPC that dials, by itself
		tries += f.countSent(record.Dials, "", from, to)
	}
	if !ok || !stayed || f.v.Trigger == rule.LeaseLost || f.mayBeStuck(from, to, false) || tries > 0 {
		return ""
	}
	return fmt.Sprintf("It last renewed its lease at %s, although etcd was serving, and its key expired.", record.Stamp(l.Renewed))
}

func leaseNotReplaced(f *failure) string {
	if l, ok := f.lostLease(); ok && !f.renewsLostLease() {
		until, stayed := f.missingUntil()
		// A client that etcd has not told may still be waiting for the answer to a renewal.
		told := len(f.markTimes(delivery.LeaseNotFound, l.Renewed)) > 0
		if !stayed || f.asksForLease(l.Renewed, until) || !f.couldAct(l.Renewed, until, told) {
			return ""
		}
		return fmt.Sprintf("Its key was gone with its lease at %s, and it asked for no new lease.", record.Stamp(f.missingSince()))
	}
	for _, m := range f.all {
		client, leases := f.of(m), f.leases(m.Manager)
		if !f.hasRule(rule.Ownerless) || len(leases) == 0 {
			continue
		}
		renewed := slices.MaxFunc(leases, func(a, b record.Lease) int { return cmp.Compare(a.Renewed, b.Renewed) }).Renewed
		refused, until := client.markTimes(delivery.LeaseNotFound, renewed), client.tenureEnd()
		if len(refused) > 1 && !client.asksForLease(renewed, until) && client.couldAct(renewed, until, true) {
			return fmt.Sprintf("From %s on, it kept using a lease that etcd said was gone, so the lock had no holder.",
				record.Stamp(refused[0]))
		}
	}
	return ""
}

// asksForLease reports whether the client requested a lease in a period. Traffic is counted by the second, so the first one is left out.
func (f *failure) asksForLease(from, to time.Duration) bool {
	return f.countSent(record.Requests, "grant", from+time.Second, to) > 0
}

// closeLeak names a leftover that the client could have removed. A key says nothing by itself: it stays after a revocation has failed.
func closeLeak(f *failure) string {
	if !f.hasRule(rule.LeftInCluster) || f.unrecovered { // it may have been unable to clean up
		return ""
	}
	for _, left := range f.Left {
		if what := cmp.Or(f.leakedLease(left), f.leakedConnection(left.At)); what != "" && !left.Goroutine {
			return fmt.Sprintf("%s was still there at %s, after %s.", what, record.Stamp(left.At), left.After)
		}
	}
	return ""
}

// leftLease returns the lease that a leftover names.
func (f *failure) leftLease(left record.Leftover) (record.Lease, bool) {
	for _, l := range f.Leases {
		if left.What == delivery.LeaseName(l.ID, l.Cluster) {
			return l, true
		}
	}
	return record.Lease{}, false
}

// leakedLease describes a leftover if it is a lease. It is empty after a fault, when a client may have to leave its lease to expire.
func (f *failure) leakedLease(left record.Leftover) string {
	l, ok := f.leftLease(left)
	if !ok || f.marked(delivery.LongLease) || slices.ContainsFunc(f.Faults, func(fault record.Fault) bool {
		return fault.Scope.Cluster == l.Cluster && fault.From < l.Renewed+f.Timing.LeaseTTL && l.Renewed < f.Ended(fault.To)
	}) {
		return ""
	}
	return "Its " + left.What
}

// leakedConnection describes a connection that was open at an instant, to a cluster that the client did not have just before.
func (f *failure) leakedConnection(at time.Duration) string {
	for _, m := range f.all {
		for _, c := range m.Connections {
			if _, managed := m.TenureAt(c.Cluster, at-1); !managed && c.Opened <= at && at <= m.Ended(c.Closed) {
				return fmt.Sprintf("Its connection to %s/%s", c.Cluster, c.Member)
			}
		}
	}
	return ""
}
