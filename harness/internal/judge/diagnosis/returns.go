package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about a client that uses all members, and does not leave out the one that has failed it.

// returnedToBadMember finds a watcher that lacked an update because it had gone back to a member after a failure there.
func returnedToBadMember(f *failure) string {
	missing, known := f.missingUpdate()
	_, _, watches := f.lastWatch()
	_, delivered := f.delivered()
	if !known || !watches || delivered || !f.hasHealthyMember() {
		return ""
	}
	if noKeepalive(f) != "" || noRequireLeader(f) != "" { // a setting is the cheaper fix
		return ""
	}

	cluster, _ := f.Cluster(f.v.Cluster)
	for _, member := range cluster.Members {
		fault, bad := f.faultOn(member)
		if !bad {
			continue
		}

		timeout := f.firstIdleTimeout(member, fault.From)
		if f.watchedAgain(member, missing, timeout) {
			return fmt.Sprintf("Its watch on %s timed out at %s, and it opened another there while %[1]s was %[3]s.",
				member, record.Stamp(timeout), fault.Word)
		}

		first := min(timeout, f.firstFailedCall(member, fault.From))
		if call, ok := f.calledAgain(member, missing, first); ok {
			return fmt.Sprintf("After a failure on %s at %s, it sent a %s there again while %[1]s was %[4]s.",
				member, record.Stamp(first), callName(call), fault.Word)
		}
	}
	return ""
}

func callName(call delivery.Wait) string {
	if call.Method == "watch" {
		return "watch"
	}
	return "read"
}

// firstIdleTimeout returns when the client first ended a watch on a member after its idle timeout, from an instant on; Never if it did not.
func (f *failure) firstIdleTimeout(member string, since time.Duration) time.Duration {
	first := delivery.Never
	silence := f.Timing.IdleTimeout - f.Bounds().IdleLate()
	if silence <= 0 {
		return first
	}

	for _, w := range f.Watches {
		timedOut := w.Closed >= since && w.Closed-max(w.Opened, w.Last) >= silence
		if w.Cluster == f.v.Cluster && w.Member == member && timedOut {
			first = min(first, w.Closed)
		}
	}
	return first
}

// firstFailedCall returns when a read or a new watch first failed on a member, from an instant on; Never if none did.
func (f *failure) firstFailedCall(member string, since time.Duration) time.Duration {
	first := delivery.Never
	for _, call := range f.waits(since, "") {
		if call.Member == member {
			first = min(first, call.To)
		}
	}
	return first
}

// watchedAgain reports whether the client opened a watch for a missing update on a member from an instant on, and has had no data since.
func (f *failure) watchedAgain(member string, missing record.Commit, since time.Duration) bool {
	watch, _, _ := f.lastWatch()
	received := f.lastReceived(missing)
	return slices.ContainsFunc(f.Watches, func(w record.Watch) bool {
		isOfKey := w.Cluster == f.v.Cluster && w.Key == watch.Key
		isLater := since <= w.Opened && w.Opened <= f.v.At
		return isOfKey && isLater && w.Member == member && received < f.Ended(w.Closed)
	})
}

// calledAgain returns a call that left the client without a watch for a missing update: it went to a member after an instant, and failed.
func (f *failure) calledAgain(member string, missing record.Commit, after time.Duration) (delivery.Wait, bool) {
	for _, call := range f.waits(f.lastReceived(missing), "") {
		// Of the watches that are refused together, the log keeps only one.
		isOfKey := call.Keys.Has(missing.Key) || call.Method == "watch"
		isLater := after <= call.From && after < call.To
		if call.Member == member && isOfKey && isLater && !f.hadWatch(missing.Key, call.To) {
			return call, true
		}
	}
	return delivery.Wait{}, false
}

// hadWatch reports whether the client had a watch of a key at an instant.
func (f *failure) hadWatch(key string, at time.Duration) bool {
	return slices.ContainsFunc(f.log.Follows, func(w delivery.FollowPeriod) bool {
		return w.Every == 0 && w.Has(key) && w.From <= at && at < w.To
	})
}

// lastReceived returns when the client last read the key of a missing update, or had an event on its watch, before that update.
func (f *failure) lastReceived(missing record.Commit) (last time.Duration) {
	watch, _, _ := f.lastWatch()
	for _, u := range f.log.Updates {
		isEvent := u.Source == delivery.Event && watch.Has(u.Key)
		if u.At <= missing.At && (isEvent || u.Has(missing.Key)) {
			last = u.At
		}
	}
	return last
}
