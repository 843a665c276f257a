package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about a client's backoff and its idle timeout.

// advisedBackoffCap is the cap that the fix of longBackoff has.
const advisedBackoffCap = 3 * time.Second

func longBackoff(f *failure) string {
	late := f.stale() || f.hasRule(rule.OwnKeyLate)
	if !late || !f.hasHealthyMember() {
		return ""
	}

	var disconnected time.Duration
	for _, c := range f.Connections {
		if c.Cluster == f.v.Cluster && c.Opened <= f.v.At && f.Ended(c.Closed)-c.Opened > prompt { // a briefer one is a failed attempt
			disconnected = max(disconnected, f.Ended(c.Closed))
		}
	}

	// Only a pause between two dials counts, since a client that never dials again may have given up.
	var last, longest time.Duration
	for _, t := range f.Traffic {
		at := time.Duration(t.Second) * time.Second
		if t.Cluster != f.v.Cluster || t.Dials == 0 || at+time.Second <= disconnected {
			continue
		}
		if last > 0 {
			longest = max(longest, at-last)
		}
		if at+time.Second > f.v.At {
			break
		}
		last = at
	}

	limit := max(advisedBackoffCap, f.Timing.BackoffCap)*6/5 + time.Second // gRPC adds jitter, and dials are counted by the second
	if longest <= limit || last > f.lastChange || f.dialMayHang(disconnected) {
		return ""
	}
	return fmt.Sprintf("Its pauses between dials had grown to %s, so it still had no connection %s after etcd was back.",
		rounded(longest), rounded(f.v.At-f.lastChange))
}

// dialMayHang reports whether a fault has dropped traffic between an instant and the failure. A dial that hangs looks like a pause.
func (f *failure) dialMayHang(since time.Duration) bool {
	return slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool {
		during := fault.From <= f.v.At && since < f.Ended(fault.To)
		return during && slices.ContainsFunc(fault.Hurt(), func(member string) bool { return f.dropsTraffic(fault, member) })
	})
}

func falseIdleTimeout(f *failure) string {
	reported := f.v.At
	if f.hasRule(rule.NeedlessMove) {
		i := slices.IndexFunc(f.Errors, func(e record.ViewError) bool {
			return e.Cluster == f.v.Cluster && e.Idle > 0 && (f.v.At-e.At).Abs() <= f.Bounds().Attach()
		})
		if i < 0 {
			return ""
		}
		reported = f.Errors[i].At
	} else if f.v.Trigger != rule.QuietCluster {
		return ""
	}

	late := f.Bounds().IdleLate()
	if f.Timing.IdleTimeout <= late { // no progress can come that often
		return ""
	}

	for _, w := range slices.Backward(f.Watches) {
		silences := append(slices.Clip(w.Silences), record.Silence{From: w.Last, To: f.Ended(w.Closed)})
		i := slices.IndexFunc(silences, func(s record.Silence) bool {
			return s.From+f.Timing.IdleTimeout <= reported+late && reported-late <= s.To
		})
		if i < 0 || w.Cluster != f.v.Cluster || f.OfThing(w) {
			continue
		}

		text := fmt.Sprintf("It reported an idle timeout at %s, although %s was healthy. ", record.Stamp(reported), w.Member)
		if w.Ahead && silences[i].From-w.Opened < prompt {
			return text + "Its watch began ahead of its member's revision, so etcd ignores progress requests until the next write."
		}
		return text + "Its watch had received no progress notification."
	}
	return ""
}
