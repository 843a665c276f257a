package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about how a client deals with a bad member.

// lastWatch returns the client's last watch of the key that its stale view lacked.
func (f *failure) lastWatch() (last delivery.FollowPeriod, start delivery.Start, ok bool) {
	c, known := f.missingUpdate()
	// A commit has only the first key of its transaction, and the client may follow another.
	known = known && slices.ContainsFunc(f.log.Follows, func(w delivery.FollowPeriod) bool { return w.Has(c.Key) })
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

// badWatch returns the open watch on which the missing update was due, if it was on a member with a fault and on no other. A watch is still
// open for the client if it could not hear of its end.
func (f *failure) badWatch() (watch record.Watch, fault record.Fault, ok bool) {
	w, _, watched := f.lastWatch()
	unseen := f.stale() && len(f.log.Starts) == 0 // it makes its own clients, so only the members have seen its watches
	if unseen {
		w.To = delivery.Never
	}
	if d, delivered := f.delivered(); !watched && !unseen || delivered && d.Source == delivery.Event {
		return watch, fault, false
	}
	members := f.WatchedAt(f.v.Cluster, f.v.At)
	for _, one := range f.Watches {
		if one.Cluster != f.v.Cluster || one.Opened > f.v.At || !unseen && one.Key != w.Key || !slices.Contains(members, one.Member) {
			continue
		}
		on, bad := f.faultOn(one.Member)
		switch {
		case !bad && !unseen && f.v.At < f.Ended(one.Closed) && one.Opened >= f.faultStart:
			return watch, fault, false
		case bad && (w.To > f.v.At || on.From <= w.To && f.dropsTraffic(on, one.Member)):
			watch, fault, ok = one, on, true
		}
	}
	return watch, fault, ok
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
	if watch, fault, ok := f.badWatch(); ok && f.hasHealthyMember() {
		again := slices.DeleteFunc(slices.Clone(f.Watches), func(w record.Watch) bool {
			return w.Cluster != f.v.Cluster || w.Key != watch.Key || w.Opened < fault.From+f.Bounds().Calm() ||
				w.Opened > min(max(f.v.At, f.violation.To), f.Ended(fault.To))
		})
		// Round robin may pick the same member once.
		if len(again) > 1 && !slices.ContainsFunc(again, func(w record.Watch) bool { return w.Member != watch.Member }) {
			return fmt.Sprintf("It reopened its watch only on %s, which was %s.", watch.Member, fault.Word)
		}
		return ""
	}
	bad, fault, good := f.usedBadMember()
	if !f.stale() && !f.hasRule(rule.OwnKeyLate) || bad == "" || good || !f.hasHealthyMember() {
		return ""
	}
	_, delivered := f.delivered()
	noticed := fault.Touches(f.v.Cluster, bad, record.Unreachable) || f.hidesCalls(fault, bad) || fault.Name == "Kill" ||
		slices.ContainsFunc(f.waits(fault.From, ""), func(w delivery.Wait) bool { return w.Failed })
	if delivered || !noticed || f.countSent(record.Dials, "", fault.From+time.Second, f.v.At) < 2 {
		return ""
	}
	return fmt.Sprintf("It kept dialing %s, which was %s, and tried no other member.", bad, fault.Word)
}

// With the settings that noKeepalive advises, a client pings a silent connection after pingAfter, and closes it after pingLimit. Without
// pings, it closes it after readLimit. Each has a second to spare.
const pingAfter, pingLimit, readLimit = 11 * time.Second, 14 * time.Second, 16 * time.Second

func noKeepalive(f *failure) string {
	if f.hasRule(rule.DeadWatch) {
		return f.headline()
	}
	watch, _, stale := f.badWatch()
	for _, c := range f.Connections {
		fault, bad := f.faultOn(c.Member)
		dead := bad && f.dropsTraffic(fault, c.Member)
		held := c.Opened < fault.From && f.v.At <= f.Ended(c.Closed)
		if c.Cluster != f.v.Cluster || !dead || !held || !(stale && c.Member == watch.Member) && !f.hasRule(rule.DeadConnection) {
			continue
		}
		silent := min(f.Ended(c.Closed), f.Ended(fault.To), fault.From+f.Bounds().Overtime()) - fault.From
		i := slices.IndexFunc(c.Pings, func(at time.Duration) bool { return fault.From < at && at < fault.From+silent })
		switch {
		case i >= 0 && silent > pingLimit:
			return fmt.Sprintf("It pinged the silent connection to %s after %s, and kept it for another %s.",
				c.Member, rounded(c.Pings[i]-fault.From), rounded(fault.From+silent-c.Pings[i]))
		case i < 0 && silent > pingAfter && f.awaited(c, fault.From+time.Second, fault.From+pingAfter):
			return fmt.Sprintf("It sent no ping on the silent connection to %s for %s.", c.Member, rounded(silent))
		case silent > readLimit && stale && c.Member == watch.Member: // its frames cannot be read
			return fmt.Sprintf("It kept the silent connection to %s for %s.", c.Member, rounded(silent))
		}
	}
	if f.hasRule(rule.DeadConnection) && slices.ContainsFunc(f.Connections, func(c record.Connection) bool {
		return c.Cluster == f.v.Cluster && f.awaited(c, f.v.At-f.Bounds().DeadConnection(), f.v.At-f.Bounds().DeadConnection()+pingLimit)
	}) {
		return f.headline()
	}
	return ""
}

// awaited reports whether a stream was open on a connection throughout a period, and nothing arrived.
func (f *failure) awaited(c record.Connection, from, to time.Duration) bool {
	return 0 <= c.Since && c.Since <= from && to <= f.Ended(c.Closed) ||
		slices.ContainsFunc(c.Waits, func(w record.Silence) bool { return w.From <= from && to <= w.To })
}

func noRequireLeader(f *failure) string {
	watch, fault, ok := f.badWatch()
	cutOff := fault.Name == "Isolate" || fault.Name == "Partition"
	if _, start, seen := f.lastWatch(); !ok || !seen || start.RequireLeader || !cutOff {
		return ""
	}
	return fmt.Sprintf("Its watch did not require a leader, and was on %s, which was cut off from the others.", watch.Member)
}

func staleWatch(f *failure) string {
	watch, fault, ok := f.badWatch()
	member := watch.Member
	if !ok || !f.hasHealthyMember() || fault.Touches(f.v.Cluster, member, record.Unreachable) || f.dropsTraffic(fault, member) {
		return ""
	}
	holdsBack := len(fault.Scope.Cut) > 0 || fault.Scope.Slow > 0 ||
		fault.Scope.Does(record.Crippled|record.Silent|record.Behind|record.Withheld)
	stays := !slices.ContainsFunc(f.Watches, func(w record.Watch) bool { // it has not only just come from another member
		return w.Cluster == watch.Cluster && w.Key == watch.Key && w.Member != member && w.Opened <= watch.Opened &&
			fault.From < watch.Opened && f.v.At-f.Bounds().Attach() < w.Closed
	})
	if !holdsBack || !stays {
		return ""
	}

	if f.isStaleLeader(member) {
		return fmt.Sprintf("The old leader %s was %s and still called itself leader, although %s led. "+
			"The watch on %[1]s returned no error.", member, fault.Word, f.LeaderAt(f.v.Cluster, f.v.At))
	}

	return fmt.Sprintf("Its watch was on %s, which was %s but returned no error, while other members had the updates.", member, fault.Word)
}

// isStaleLeader reports whether a member called itself leader at the failure, while a majority followed another.
func (f *failure) isStaleLeader(member string) bool {
	leader := f.LeaderAt(f.v.Cluster, f.v.At)
	if leader == "" || leader == member {
		return false
	}

	for _, b := range slices.Backward(f.Beliefs) {
		isMember := b.Cluster == f.v.Cluster && b.Member == member
		if isMember && b.At <= f.v.At {
			return b.Leads && !b.Down
		}
	}

	return false
}

func watchNotReopened(f *failure) string {
	w, _, ok := f.lastWatch()
	t, _ := f.TenureAt(f.v.Cluster, f.v.At)
	quiet := max(w.To, f.lastChange) + 3*f.Timing.Election
	if _, _, open := f.badWatch(); open || !ok || w.To > f.v.At || w.To < t.From || quiet > f.v.At {
		return ""
	}
	// A client that asks for a watch after the failure is slow, but has the loop.
	reopened := slices.ContainsFunc(f.log.Starts, func(s delivery.Start) bool {
		return s.Range == w.Range && f.v.At < s.At && s.At <= f.Until(t)
	})
	if reopened || f.countSent(record.Watches, "", quiet, f.v.At) > 0 || f.hindered(quiet) {
		return ""
	}
	// After a restore, a client that keeps reading may have the loop, and reject the older data.
	restored := slices.ContainsFunc(f.Restores, func(r record.Restore) bool { return r.Cluster == f.v.Cluster && r.At <= f.v.At })
	if restored && f.readAgain(quiet) {
		return ""
	}
	// It may be trying to if it asks in vain, or at an address that leads nowhere.
	answered := f.received(quiet, false) || slices.ContainsFunc(f.leases(f.Manager), func(l record.Lease) bool { return l.Renewed > quiet })
	moved := len(f.TargetChanges) > 0 || slices.ContainsFunc(f.Faults, func(fault record.Fault) bool { return fault.Name == "LoseName" })
	if f.triedToRead(quiet) || !answered && (moved || f.countSent(record.Requests, "", quiet, f.v.At) > 0 || f.redials(w.To)) {
		return ""
	}
	return fmt.Sprintf("Its watch of %s ended at %s, and it asked for no new one although etcd was serving.", w.Range, record.Stamp(w.To))
}

func serializableRead(f *failure) string {
	bad, fault, _ := f.usedBadMember()
	if bad == "" || fault.Touches(f.v.Cluster, bad, record.Unreachable) {
		return ""
	}
	c, missing := f.missingUpdate()
	_, _, watches := f.lastWatch()
	for _, u := range slices.Backward(f.log.Updates) {
		if !u.Serializable || u.Source != delivery.Read || u.At > f.v.At || u.At < f.v.At-f.Bounds().Usual()-prompt {
			continue
		}
		wentBack := f.fromCheck(oracle.NoWayBack{}) && len(f.Restores) == 0 && u.Revision < f.newestRevision(u.Range, u.At, u.At)
		old := f.stale() && missing && !watches && u.Has(c.Key) && u.Revision < c.Revision && c.At+prompt+fault.Scope.Slow < u.At
		if wentBack || old {
			return fmt.Sprintf("A serializable read returned old data at %s, while %s was %s.", record.Stamp(u.At), bad, fault.Word)
		}
	}
	return ""
}

// shortTimeout is the longest timeout of an attempt that counts as short.
const shortTimeout = 2500 * time.Millisecond

// unretried reports whether a call of the client, between an instant and the failure, waited too long, or failed and was not tried again.
func (f *failure) unretried(since time.Duration, methods ...string) bool {
	return slices.ContainsFunc(f.waits(since, ""), func(w delivery.Wait) bool {
		return slices.Contains(methods, w.Method) && (f.lasted(w) > shortTimeout || w.Failed && !w.Retried)
	})
}

func noRetry(f *failure) string {
	bad, fault, _ := f.usedBadMember()
	watch, _, watches := f.lastWatch()
	u, delivered := f.delivered()
	stuck := func(since time.Duration, methods ...string) bool { // the calls of a program are only seen if they reach the member
		return f.unretried(since, methods...) || f.Outlives && f.hidesCalls(fault, bad)
	}
	asksForLease := f.hasRule(rule.OwnKeyLate) && !f.grantedSince(f.missingSince())
	switch {
	case asksForLease && f.stillWaits("leasegrant"):
		return "It asked for a new lease, and kept waiting for the answer."
	case bad == "" || !f.hasHealthyMember():
	case asksForLease && f.countSent(record.Requests, "grant", f.missingSince(), f.v.At) > 0 && stuck(f.missingSince(), "leasegrant"):
		return fmt.Sprintf("It asked for a new lease in vain, and used %s, which was %s.", bad, fault.Word)
	case f.hasRule(rule.OwnKeyLate) && f.renewsLostLease():
		return fmt.Sprintf("Its lease expired while its renewals went to %s, which was %s.", bad, fault.Word)
	case f.fromCheck(oracle.Availability{}) && f.probesWaited(fault.From) &&
		stuck(fault.From, "range", "rangestream", "txn", "put", "deleterange", "leasegrant"):
		return fmt.Sprintf("Its probes kept failing while it sent requests to %s, which was %s.", bad, fault.Word)
	case f.stale() && delivered && f.waitedToShow(u):
		return fmt.Sprintf("It had %s, but showed it only after a request had waited while %s was %s.", u, bad, fault.Word)
	case !f.stale() || delivered:
	case !watches && len(f.log.Follows) > 0 && len(f.log.Starts) == 0 && stuck(fault.From, "range", "txn"):
		return fmt.Sprintf("Its polls went to %s, which was %s.", bad, fault.Word)
	case watches && watch.To < f.v.At && f.connected(f.v.At) && f.stillWaits("range", "watch"):
		return fmt.Sprintf("It tried to get a new watch, and kept waiting for an answer while %s was %s.", bad, fault.Word)
	}
	return ""
}

// probesWaited reports whether the program sends requests while it is probed, and a probe has failed since an instant that either waited,
// or ended with a failed call. Otherwise the program refuses for a reason of its own.
func (f *failure) probesWaited(since time.Duration) bool {
	asks := slices.ContainsFunc(f.Prompted, func(t record.Traffic) bool { return t.Cluster == f.v.Cluster && t.Requests > 0 })
	return asks && slices.ContainsFunc(f.Probes, func(p record.Probe) bool {
		refused := func(w delivery.Wait) bool { return w.Failed && p.From <= w.From && w.To <= p.To }
		return p.Error != "" && p.To > since && (p.To-p.From > prompt/3 || slices.ContainsFunc(f.log.Waits, refused))
	})
}
