package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the rule for a client that uses all members, and does not leave out the one that has failed it.

var returnedToBadMember = when(lackedUpdate, hadWatch, hadHealthyMember).unless(settingWouldHelp).say(findReturnToBadMember)

// settingWouldHelp holds if keepalive or a required leader would cure the failure too. Either is the cheaper fix.
func settingWouldHelp(f *failure) bool {
	sentence, _, _ := slices.Concat(noKeepalive, noRequireLeader).try(f)
	return sentence != ""
}

// findReturnToBadMember looks for a member that had held the client up before, and to which it had gone back.
func findReturnToBadMember(f *failure) string {
	missing, _ := f.missingUpdate()
	for _, member := range f.members() {
		fault, bad := f.faultOn(member)
		if !bad {
			continue
		}

		timeout := f.firstIdleTimeout(member, fault.From)
		if !updateWasDelivered(f) && f.watchedAgain(member, missing, timeout) {
			return fmt.Sprintf("Its watch on %s timed out at %s, and it opened another there while %[1]s was %[3]s.",
				member, record.Stamp(timeout), fault.Word)
		}

		first := min(timeout, f.firstBadCall(member, fault.From))
		if call, ok := f.calledAgain(member, missing, first); ok {
			return fmt.Sprintf("After %s had held it up until %s, it sent a %s there again while %[1]s was %[4]s.",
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

// badCalls returns the reads and new watches that failed on a member or outlasted a short timeout there, from an instant on.
func (f *failure) badCalls(member string, since time.Duration) []delivery.Wait {
	return slices.DeleteFunc(f.waits(since, ""), func(call delivery.Wait) bool {
		bad := call.Failed || f.lasted(call) > shortTimeout
		return call.Member != member || !bad
	})
}

// firstBadCall returns when the first of the badCalls ended; Never if there is none.
func (f *failure) firstBadCall(member string, since time.Duration) time.Duration {
	first := delivery.Never
	for _, call := range f.badCalls(member, since) {
		first = min(first, call.To)
	}
	return first
}

// watchedAgain reports whether the client opened a watch for a missing update on a member from an instant on, and has had no data since.
func (f *failure) watchedAgain(member string, missing record.Commit, since time.Duration) bool {
	watch, _ := f.lastWatch()
	received := f.lastReceived(missing)
	return slices.ContainsFunc(f.watches(), func(w record.Watch) bool {
		isSame := w.Key == watch.Key && w.Member == member
		return isSame && between(w.Opened, since, f.v.At) && received < f.Ended(w.Closed)
	})
}

// calledAgain returns one of the badCalls after an instant that left the client without a watch for a missing update. If the client had the
// update already, only a call that it was still waiting for at the failure explains why it did not show it.
func (f *failure) calledAgain(member string, missing record.Commit, after time.Duration) (delivery.Wait, bool) {
	since := f.lastReceived(missing)
	if updateWasDelivered(f) {
		since = f.v.At
	}

	for _, call := range f.badCalls(member, since) {
		// Of the watches that are refused together, the log keeps only one.
		isOfKey := call.Keys.Has(missing.Key) || call.Method == "watch"
		isLater := after <= call.From && after < call.To
		if isOfKey && isLater && !f.watchedKey(missing.Key, call.To-1) { // a watch may follow at once
			return call, true
		}
	}
	return delivery.Wait{}, false
}

// watchedKey reports whether the client had a watch of a key at an instant.
func (f *failure) watchedKey(key string, at time.Duration) bool {
	return slices.ContainsFunc(f.log.Follows, func(w delivery.FollowPeriod) bool {
		isWatchOfKey := w.Every == 0 && w.Has(key)
		return isWatchOfKey && w.From <= at && at < w.To
	})
}

// lastReceived returns when the client last read the key of a missing update, or had an event on its watch, before that update.
func (f *failure) lastReceived(missing record.Commit) (last time.Duration) {
	watch, _ := f.lastWatch()
	for _, u := range f.log.Updates {
		isEvent := u.Source == delivery.Event && watch.Has(u.Key)
		if u.At <= missing.At && (isEvent || u.Has(missing.Key)) {
			last = u.At
		}
	}
	return last
}
