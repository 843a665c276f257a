package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the rule for a manager that rotates over all members, and so returns to a member that has already failed it.

var returnedToBadMember = when(lackedUpdate, hadWatch, hadHealthyMember).unless(settingWouldHelp).say(findReturnToBadMember)

// settingWouldHelp holds if keepalive or WithRequireLeader would also prevent the failure. Either setting is a cheaper fix than avoiding
// the member.
func settingWouldHelp(f *failure) bool {
	sentence, _, _ := slices.Concat(noKeepalive, noRequireLeader).try(f)
	return sentence != ""
}

// findReturnToBadMember looks for a faulty member that had already made a watch or a call of the manager time out or fail, and that the
// manager then used again.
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

// firstIdleTimeout returns the first time, at or after since, at which the manager ended a watch on member after its idle timeout. It
// returns delivery.Never if there is none.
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

// badCalls returns the reads and watch requests to member, from the time since on, that failed or took longer than shortTimeout.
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

// watchedAgain reports whether the manager opened a watch for the missing update on member between since and the failure, and received no
// data for that key after this watch ended.
func (f *failure) watchedAgain(member string, missing record.Commit, since time.Duration) bool {
	watch, _ := f.lastWatch()
	received := f.lastReceived(missing)
	return slices.ContainsFunc(f.watches(), func(w record.Watch) bool {
		isSame := w.Key == watch.Key && w.Member == member
		return isSame && between(w.Opened, since, f.v.At) && received < f.Ended(w.Closed)
	})
}

// calledAgain returns a bad call (see badCalls) to member that began at or after the time after, and during which the manager had no watch
// for the missing update. If the update had already been delivered, the call must still have been waiting at the failure, or it would not
// explain why the view lacked the update.
func (f *failure) calledAgain(member string, missing record.Commit, after time.Duration) (delivery.Wait, bool) {
	since := f.lastReceived(missing)
	if updateWasDelivered(f) {
		since = f.v.At
	}

	for _, call := range f.badCalls(member, since) {
		// Any failed watch request counts, whatever its keys, because the log keeps only one of several that are refused together.
		isOfKey := call.Keys.Has(missing.Key) || call.Method == "watch"
		isLater := after <= call.From && after < call.To
		// Look just before the call ended, because a new watch may follow at the same instant.
		if isOfKey && isLater && !f.watchedKey(missing.Key, call.To-1) {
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

// lastReceived returns the last time, before the missing update was committed, at which the manager read that update's key or got an event
// on its watch.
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
