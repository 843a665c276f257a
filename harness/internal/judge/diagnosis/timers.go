package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the rules for a client's backoff and its idle timeout.

// advisedBackoffCap is the maximum backoff that the diagnosis long-backoff recommends.
const advisedBackoffCap = 3 * time.Second

var longBackoff = rules{
	when(wasLate, hadHealthyMember, pausedLongBetweenDials).among(startOfStall).unless(dialedSinceLastChange, dialMayHaveHung).
		say(func(f *failure) string {
			_, longest := f.dialPauses()
			return fmt.Sprintf("Its pauses between dials had grown to %s, so it still had no connection %s after etcd was back.",
				rounded(longest), rounded(f.v.At-f.lastChange))
		}),
}

// startOfStall returns the failure, moved back to the start of the chain of back-to-back violations that it belongs to. If one of several
// watches catches up, a new violation begins immediately, so the worst violation need not be the first.
func startOfStall(f *failure) []*failure {
	start := f.v.At
	for _, w := range slices.Backward(f.v.Violations) {
		if w.Cluster == f.v.Cluster && w.To == start && w.From > f.lastChange {
			start = w.From
		}
	}
	return []*failure{f.at(start)}
}

// disconnectedAt returns when the client lost its last connection. A very brief one is a failed attempt, and does not count.
func (f *failure) disconnectedAt() (at time.Duration) {
	for _, c := range f.connections() {
		if c.Opened <= f.v.At && f.Ended(c.Closed)-c.Opened > prompt {
			at = max(at, f.Ended(c.Closed))
		}
	}
	return at
}

// dialPauses returns the last dial before the failure, and the longest pause since the client was disconnected. Only a pause between two
// dials counts, since a client that never dials again may have given up.
func (f *failure) dialPauses() (lastDial, longest time.Duration) {
	disconnected := f.disconnectedAt()
	for _, t := range f.Traffic {
		at := time.Duration(t.Second) * time.Second
		if t.Cluster != f.v.Cluster || t.Dials == 0 || at+time.Second <= disconnected {
			continue
		}
		if lastDial > 0 {
			longest = max(longest, at-lastDial)
		}
		if at+time.Second > f.v.At {
			break
		}
		lastDial = at
	}
	return lastDial, longest
}

func pausedLongBetweenDials(f *failure) bool {
	_, longest := f.dialPauses()
	// Allow 20% for gRPC's jitter, and one second because dials are counted per second.
	return longest > max(advisedBackoffCap, f.Timing.BackoffCap)*6/5+time.Second
}

func dialedSinceLastChange(f *failure) bool {
	lastDial, _ := f.dialPauses()
	return lastDial > f.lastChange
}

// dialMayHaveHung holds if a fault has dropped traffic since the client was disconnected. A dial that hangs looks like a pause.
func dialMayHaveHung(f *failure) bool {
	return slices.ContainsFunc(f.faults(), func(fault record.Fault) bool {
		during := fault.From <= f.v.At && f.disconnectedAt() < f.Ended(fault.To)
		hangsDials := func(member string) bool { return f.dropsTraffic(fault, member) && !f.wentDown(member, fault) }
		return during && slices.ContainsFunc(fault.Hurt(), hangsDials)
	})
}

// wentDown reports whether a member stopped when a fault began. It then refuses each dial at once.
func (f *failure) wentDown(member string, fault record.Fault) bool {
	return slices.ContainsFunc(f.Beliefs, func(b record.Belief) bool {
		isMember := b.Cluster == f.v.Cluster && b.Member == member
		return isMember && b.Down && between(b.At, fault.From, fault.From+prompt)
	})
}

var falseIdleTimeout = rules{when(timedOutWithoutFault, progressCouldComeInTime).say(findWatchWithoutProgress)}

// falseTimeout returns when the client reported an idle timeout that no fault explains.
func (f *failure) falseTimeout() (at time.Duration, ok bool) {
	if !f.hasRule(rule.NeedlessMove) {
		return f.v.At, f.v.Trigger == rule.QuietCluster
	}
	for _, e := range f.Errors {
		if e.Cluster == f.v.Cluster && e.Idle > 0 && (f.v.At-e.At).Abs() <= f.Bounds().Attach() {
			return e.At, true
		}
	}
	return 0, false
}

func timedOutWithoutFault(f *failure) bool    { _, ok := f.falseTimeout(); return ok }
func progressCouldComeInTime(f *failure) bool { return f.Timing.IdleTimeout > f.Bounds().IdleLate() }

// findWatchWithoutProgress looks for a watch that had been silent for the whole timeout when the client reported it.
func findWatchWithoutProgress(f *failure) string {
	reported, _ := f.falseTimeout()
	late := f.Bounds().IdleLate()
	for _, w := range slices.Backward(f.watches()) {
		silences := append(slices.Clip(w.Silences), record.Silence{From: w.Last, To: f.Ended(w.Closed)})
		i := slices.IndexFunc(silences, func(s record.Silence) bool {
			return s.From+f.Timing.IdleTimeout <= reported+late && reported-late <= s.To
		})
		if i < 0 || f.IsLockWatch(w) {
			continue
		}

		text := fmt.Sprintf("Its idle timeout fired at %s, although %s was healthy. ", record.Stamp(reported), w.Member)
		stayedAhead := w.Ahead && !f.DeliveryLog(w.Cluster).HasOtherWrite(w.Opened, reported)
		if stayedAhead && silences[i].From-w.Opened < prompt {
			return text + "Its watch began ahead of its member's revision, so etcd ignores progress requests until the next write."
		}
		return text + "Its watch had received no progress notification."
	}
	return ""
}
