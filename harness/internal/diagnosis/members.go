package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about how a client deals with a bad member.

// lastWatch returns the client's last watch of the key that its stale view lacked.
func (f *failure) lastWatch() (last delivery.FollowPeriod, start delivery.Start, ok bool) {
	c, known := f.missingUpdate()
	for _, w := range f.log.Follows {
		if f.stale() && w.Every == 0 && w.From <= f.v.At && (!known || w.Has(c.Key)) && (!ok || w.To >= last.To) {
			last, ok = w, true
		}
	}
	for _, s := range f.log.Starts {
		if s.Range == last.Range && s.At <= f.v.At {
			start = s
		}
	}
	return last, start, ok
}

// badWatch returns the member that served the client's open watch, and its fault, if there is one. A watch is still open for the client if
// it could not hear of its end.
func (f *failure) badWatch() (member string, fault record.Fault, ok bool) {
	w, _, watched := f.lastWatch()
	if f.stale() && len(f.log.Starts) == 0 { // it makes its own clients, so only the members have seen its watches
		w.To, watched = delivery.Never, true
	}
	for _, member := range f.WatchedAt(f.v.Cluster, f.v.At) {
		fault, bad := f.faultOn(member)
		if dropped := fault.From <= w.To && f.dropsTraffic(fault, member); watched && bad && (w.To > f.v.At || dropped) {
			return member, fault, true
		}
	}
	return "", fault, false
}

// dropsTraffic reports whether a fault leaves the connections to a member open, but lets nothing through.
func (f *failure) dropsTraffic(fault record.Fault, member string) bool {
	return fault.Touches(f.v.Cluster, member, record.Unreachable|record.Silent) || fault.Name == "HalfOpen"
}

// usedBadMember returns a bad member that the client has used during its fault, and whether it has used a good one too.
func (f *failure) usedBadMember() (bad string, fault record.Fault, good bool) {
	for _, u := range f.log.Uses {
		on, is := f.faultOn(u.Member)
		switch {
		case u.At > f.v.At:
		case is && u.At >= on.From:
			bad, fault = u.Member, on
		case u.At >= f.faultStart:
			good = true
		}
	}
	return bad, fault, good || f.connected(f.v.At)
}

// connected reports whether the client had a connection to a member without a fault at an instant.
func (f *failure) connected(at time.Duration) bool {
	return slices.ContainsFunc(f.Connections, func(c record.Connection) bool {
		_, bad := f.faultOn(c.Member)
		return c.Cluster == f.v.Cluster && !bad && c.Opened <= at && at < f.Ended(c.Closed)
	})
}

// hasHealthyMember reports whether some member of the cluster had no fault at the failure.
func (f *failure) hasHealthyMember() bool {
	c, _ := f.Cluster(f.v.Cluster)
	return slices.ContainsFunc(c.Members, func(member string) bool { _, bad := f.faultOn(member); return !bad })
}

func noFailover(f *failure) string {
	if member, fault, ok := f.badWatch(); ok && f.hasHealthyMember() {
		again := slices.DeleteFunc(slices.Clone(f.Watches), func(w record.Watch) bool {
			return w.Cluster != f.v.Cluster || w.Opened < fault.From || w.Opened > f.v.At
		})
		if len(again) > 0 && !slices.ContainsFunc(again, func(w record.Watch) bool { return w.Member != member }) {
			return fmt.Sprintf("It reopened its watch only on %s, which was %s.", member, fault.Word)
		}
		return ""
	}
	bad, fault, good := f.usedBadMember()
	dials := f.countSent(record.Dials, "", fault.From+time.Second, f.v.At)
	if !f.stale() && !f.hasRule(rule.OwnKeyLate) || bad == "" || good || !f.hasHealthyMember() || dials < 2 {
		return ""
	}
	return fmt.Sprintf("It kept dialing %s, which was %s, and tried no other member.", bad, fault.Word)
}

func noKeepalive(f *failure) string {
	if f.hasRule(rule.DeadWatch) {
		return f.headline()
	}
	member, _, stale := f.badWatch()
	for _, c := range f.Connections {
		fault, bad := f.faultOn(c.Member)
		dead := bad && f.dropsTraffic(fault, c.Member)
		held := c.Opened < fault.From && f.v.At <= f.Ended(c.Closed)
		if c.Cluster != f.v.Cluster || !dead || !held || !(stale && c.Member == member) && !f.hasRule(rule.DeadConnection) {
			continue
		}
		silent := min(f.Ended(c.Closed), f.Ended(fault.To), fault.From+f.Bounds().Overtime()) - fault.From
		i := slices.IndexFunc(c.Pings, func(at time.Duration) bool { return fault.From < at && at < fault.From+silent })
		switch {
		case i >= 0:
			return fmt.Sprintf("It pinged the silent connection to %s after %s, and kept it for another %s.",
				c.Member, rounded(c.Pings[i]-fault.From), rounded(fault.From+silent-c.Pings[i]))
		case c.Since >= 0 || len(c.Waits) > 0: // otherwise its frames cannot be read
			return fmt.Sprintf("It sent no ping on the silent connection to %s for %s.", c.Member, rounded(silent))
		}
		return fmt.Sprintf("It kept the silent connection to %s for %s.", c.Member, rounded(silent))
	}
	return byRule(rule.DeadConnection)(f)
}

func noRequireLeader(f *failure) string {
	member, fault, ok := f.badWatch()
	cutOff := fault.Name == "Isolate" || fault.Name == "Partition"
	if _, start, seen := f.lastWatch(); !ok || !seen || start.RequireLeader || !cutOff {
		return ""
	}
	return fmt.Sprintf("Its watch did not require a leader, and was on %s, which was cut off from the others.", member)
}

func staleWatch(f *failure) string {
	member, fault, ok := f.badWatch()
	if !ok || !f.hasHealthyMember() || fault.Touches(f.v.Cluster, member, record.Unreachable) {
		return ""
	}
	return fmt.Sprintf("Its watch was on %s, which was %s but returned no error, while other members had the updates.", member, fault.Word)
}

func watchNotReopened(f *failure) string {
	w, _, ok := f.lastWatch()
	t, _ := f.TenureAt(f.v.Cluster, f.v.At)
	quiet := max(w.To, f.lastChange) + 3*f.Timing.Election
	if _, _, open := f.badWatch(); open || !ok || w.To > f.v.At || w.To < t.From || quiet > f.v.At ||
		f.countSent(record.Watches, "", quiet, f.v.At) > 0 {
		return ""
	}
	// It may be trying to if it dials or asks in vain, or at an address that leads nowhere.
	connected := f.connected(f.v.At)
	answered := f.received(quiet, false) || slices.ContainsFunc(f.leases(f.Manager), func(l record.Lease) bool { return l.Renewed > quiet })
	moved := len(f.TargetChanges) > 0 || slices.ContainsFunc(f.Faults, func(fault record.Fault) bool { return fault.Name == "LoseName" })
	if !answered && (moved || f.countSent(record.Requests, "", quiet, f.v.At) > 0 || !connected &&
		f.countSent(record.Dials, "", quiet, f.v.At) > 0) {
		return ""
	}
	return fmt.Sprintf("Its watch of %s ended at %s, and it asked for no new one although etcd was serving.", w.Range, record.Stamp(w.To))
}

func serializableRead(f *failure) string {
	bad, fault, _ := f.usedBadMember()
	_, _, watches := f.lastWatch()
	reads := f.markTimes(delivery.SerializableRead, f.v.At-f.Bounds().Failover())
	if !f.stale() && !f.fromCheck(oracle.NoWayBack{}) || watches || bad == "" || len(reads) == 0 ||
		fault.Touches(f.v.Cluster, bad, record.Unreachable) {
		return ""
	}
	return fmt.Sprintf("It made serializable reads, and used %s, which was %s.", bad, fault.Word)
}

func noRetry(f *failure) string {
	bad, fault, _ := f.usedBadMember()
	_, _, watches := f.lastWatch()
	switch {
	case f.hasRule(rule.OwnKeyLate) && !f.grantedSince(f.missingSince()) &&
		f.countSent(record.Requests, "grant", f.missingSince(), f.v.At) > 0:
		return "It asked for a new lease, and did not get one."
	case bad == "" || !f.hasHealthyMember():
	case f.hasRule(rule.OwnKeyLate) && f.renewsLostLease():
		return fmt.Sprintf("Its lease expired while its renewals went to %s, which was %s.", bad, fault.Word)
	case f.fromCheck(oracle.Availability{}):
		return fmt.Sprintf("Its probes kept failing while it sent requests to %s, which was %s.", bad, fault.Word)
	case f.stale() && !watches && len(f.log.Follows) > 0 && len(f.log.Starts) == 0:
		return fmt.Sprintf("Its polls went to %s, which was %s.", bad, fault.Word)
	}
	return ""
}
