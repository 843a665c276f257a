package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about leases, and the keys and locks under them.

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

func keyNotRewritten(f *failure) string {
	from, leases := f.missingSince(), f.leases(f.Manager)
	if !f.hasRule(rule.OwnKeyLate) || len(leases) == 0 {
		return ""
	}
	switch last := leases[len(leases)-1]; {
	case last.Renewed < f.v.At-f.Timing.LeaseTTL || last.Renewed <= max(from, last.At):
	case last.At > from && last.At < f.v.At-f.Bounds().Attach():
		return fmt.Sprintf("It got a new lease at %s and kept renewing it, but did not put its key again.", record.Stamp(last.At))
	case last.At < from && slices.ContainsFunc(f.Faults, func(fault record.Fault) bool { return fault.Name == "DeleteKeys" }):
		return fmt.Sprintf("Its key was deleted at %s, and it kept renewing the lease.", record.Stamp(from))
	}
	return ""
}

func renewalsStopped(f *failure) string {
	l, ok := f.lostLease()
	from, to := l.Renewed+f.Timing.LeaseTTL*2/3, l.Renewed+f.Timing.LeaseTTL
	// A renewal that waits on a connection to a bad member is not seen.
	waits := slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool {
		return fault.From < to && from < f.Ended(fault.To) && slices.ContainsFunc(f.Connections, func(c record.Connection) bool {
			return c.Cluster == f.v.Cluster && slices.Contains(fault.Hurt(), c.Member) && c.Opened < to && from < f.Ended(c.Closed)
		})
	})
	tries := f.countSent(record.Requests, "keepalive", from, to)
	if !f.connected(to) { // otherwise it is gRPC that dials, by itself
		tries += f.countSent(record.Dials, "", from, to)
	}
	if !ok || f.v.Trigger == rule.LeaseLost || waits || tries > 0 {
		return ""
	}
	return fmt.Sprintf("It last renewed its lease at %s, although etcd was serving, and its key expired.", record.Stamp(l.Renewed))
}

func leaseNotReplaced(f *failure) string {
	if _, ok := f.lostLease(); ok && !f.renewsLostLease() {
		return fmt.Sprintf("Its key was gone with its lease at %s, and it asked for no new lease.", record.Stamp(f.missingSince()))
	}
	for _, m := range f.all {
		leases, log := f.leases(m.Manager), m.DeliveryLog(f.v.Cluster)
		if !f.hasRule(rule.Ownerless) || len(leases) == 0 || log == nil {
			continue
		}
		refused := slices.DeleteFunc(slices.Clone(log.Marks), func(mark delivery.Mark) bool {
			return mark.What != delivery.LeaseNotFound || mark.At < leases[len(leases)-1].At || mark.At > f.v.At
		})
		if len(refused) > 1 {
			return fmt.Sprintf("From %s on, it kept using a lease that etcd said was gone, so the lock had no holder.",
				record.Stamp(refused[0].At))
		}
	}
	return ""
}

// lastClaim returns the client's last claim that had begun before it acted without the lock.
func (f *failure) lastClaim() (held record.Ownership, ok bool) {
	for _, o := range f.Owned {
		if o.Cluster == f.v.Cluster && o.From+f.Bounds().Calm() < f.violation.From && (o.Granted || f.violation.From <= f.OwnedUntil(o)) {
			held, ok = o, true
		}
	}
	return held, ok
}

// lockLostAt returns when the client lost the lock, if it acted on one that it had held rightly, and not on a new attempt to take it.
func (f *failure) lockLostAt() (lost time.Duration, ok bool) {
	if f.hasRule(rule.WithoutLock) {
		own := slices.DeleteFunc(f.Turns(), func(t record.Turn) bool { return t.Manager != f.Manager || t.From > f.violation.From })
		if len(own) == 0 {
			return 0, false
		}
		last := own[len(own)-1]
		return last.To, slices.ContainsFunc(f.Work, func(w record.Work) bool { return w.From <= last.To }) &&
			!slices.ContainsFunc(f.leases(f.Manager), func(l record.Lease) bool { return last.To < l.At && l.At < f.violation.From })
	}
	o, held := f.lastClaim()
	for _, h := range f.Holdings {
		if h.Cluster == o.Cluster && h.Key == o.Key && h.From < f.violation.From && 0 <= h.To &&
			h.To <= f.violation.From+f.Bounds().Calm() {
			lost, ok = h.To, held && f.hasRule(rule.WithoutKey, rule.TwoOwners)
		}
	}
	return lost, ok
}

func earlyRelease(f *failure) string {
	if o, ok := f.lastClaim(); !ok || o.To < 0 || o.To > o.Until {
		return ""
	}
	return byRule(rule.WithoutLease)(f)
}

func lockHeldTooLong(f *failure) string {
	// If its lease lived on, another client has deleted or overwritten the key.
	if lost, ok := f.lockLostAt(); ok && !slices.ContainsFunc(f.leases(f.Manager), func(l record.Lease) bool {
		return l.At < lost && l.Renewed > lost+f.Bounds().Calm()
	}) {
		return f.headline()
	}
	return byRule(rule.WithoutLease)(f)
}

func lockNotChecked(f *failure) string {
	if len(f.Taken) > 0 { // a fault may have taken its key before the harness saw it
		return ""
	}
	if _, held := f.lockLostAt(); held || f.hasRule(rule.TwoOwners) && f.Replica { // replicas that overlap were both granted the lease
		return ""
	}
	if !f.hasRule(rule.WithoutLock, rule.WithoutKey, rule.TwoOwners, rule.NeverLed) {
		return ""
	}
	return f.headline() + f.flagHint()
}

// flagHint returns the line of the evidence that says how to excuse a client that has never held the lock, if it has one.
func (f *failure) flagHint() string {
	for _, line := range strings.Split(f.v.Evidence, "\n")[1:] {
		if strings.Contains(line, " --") {
			return "\n" + strings.ToUpper(line[:1]) + line[1:]
		}
	}
	return ""
}

func closeLeak(f *failure) string {
	if !f.hasRule(rule.LeftInCluster) || f.unrecovered { // it may have been unable to clean up
		return ""
	}
	return f.headline()
}
