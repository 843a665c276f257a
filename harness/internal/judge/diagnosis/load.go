package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the rules for a client's load, its health reports, and its exits.

// busyLoopRate is a number of attempts per second that no backoff allows.
const busyLoopRate = 15

// budgets has the traffic that each rule of the check "load" limits.
var budgets = map[string]struct {
	kind record.Sending
	noun string
}{
	rule.TooManyDials:    {record.Dials, "connection attempts"},
	rule.TooManyWatches:  {record.Watches, "new watches"},
	rule.TooManyRequests: {record.Requests, "requests"},
}

var noBackoff = rules{
	broke(rule.TooManyObjectWatches).when(isController),
	// Many attempts alone are no proof: a new client dials every member, and each of many watches may have its own backoff.
	broke(rule.TooManyDials, rule.TooManyWatches, rule.TooManyRequests).when(retriedAtOnce, exceededAnyBackoff).unless(isController).
		say(describePeakRate),
	// Refusals may end too soon for the log to mark a busy loop.
	broke(rule.TooManyWatches).when(retriedRefusedWatch, exceededBackoffOfEachWatch).unless(isController).say(describePeakRate),
}

func describePeakRate(f *failure) string {
	return fmt.Sprintf("It made up to %d %s a second without a pause, from %s on.",
		f.peakRate(), budgets[f.v.Rule].noun, record.Stamp(f.v.At))
}

func isController(f *failure) bool { return f.Replica }

// peakRate returns the most attempts in one second of the window that exceeded its budget.
func (f *failure) peakRate() (most int) {
	for at := f.v.At; at < f.v.At+f.Bounds().Window(); at += time.Second {
		most = max(most, f.countSent(budgets[f.v.Rule].kind, "", at, at))
	}
	return most
}

func retriedAtOnce(f *failure) bool {
	busyLoop := delivery.BusyLoop(int(budgets[f.v.Rule].kind))
	return slices.ContainsFunc(f.log.Marks, func(m delivery.Mark) bool {
		return m.What == busyLoop && between(m.At, f.v.At, f.v.At+f.Bounds().Window()) && f.hadErrors(m.At)
	})
}

func exceededAnyBackoff(f *failure) bool {
	keys := map[string]bool{}
	for _, w := range f.watches() {
		if !f.OfThing(w) {
			keys[w.Key] = true
		}
	}
	return f.peakRate() >= busyLoopRate*max(1, len(keys)-f.Prefixes)
}

func retriedRefusedWatch(f *failure) bool {
	return slices.ContainsFunc(f.log.Waits, func(w delivery.Wait) bool {
		inWindow := between(w.To, f.v.At, f.v.At+f.Bounds().Window())
		return inWindow && w.Method == "watch" && w.Retried
	})
}

// exceededBackoffOfEachWatch allows a backoff for each watch that the client had before the first fault, also if they share a key.
func exceededBackoffOfEachWatch(f *failure) bool {
	usual := len(f.WatchesAt(f.v.Cluster, f.Disturbed()-1))
	return usual > 0 && f.peakRate() >= busyLoopRate*usual
}

// hadErrors reports whether the client may have been getting errors in the second before an instant.
func (f *failure) hadErrors(at time.Duration) bool {
	recent := func(t time.Duration) bool { return at-time.Second <= t && t <= at }
	return slices.ContainsFunc(f.faults(), func(fault record.Fault) bool { return fault.InForce(at) }) ||
		slices.ContainsFunc(f.log.Waits, func(w delivery.Wait) bool { return w.Failed && recent(w.To) }) ||
		slices.ContainsFunc(f.log.Follows, func(p delivery.FollowPeriod) bool { return p.Lost && recent(p.To) })
}

var closedClient = rules{
	broke(rule.ClosedClient).say(func(f *failure) string {
		calls, _, _ := strings.Cut(f.v.Evidence, "; ") // it begins with a file's name, which keeps its case
		return calls + "."
	}),
}

// No check against etcd shows that the client has mishandled what it got, so a delivered update is another bug.
var falseHealth = rules{broke(rule.FalseClaim).unless(updateWasDelivered, checkedRecently)}

// checkedRecently holds if the client had just made a linearizable read, which may have been its health check.
func checkedRecently(f *failure) bool {
	since := f.v.At - f.Bounds().Usual()
	serializable := slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool {
		return u.Serializable && between(u.At, since, f.v.At)
	})
	return f.countSent(record.Requests, "range", since, f.v.At) > 0 && len(f.waits(since, "range")) == 0 && !serializable
}

var exitsOnError = rules{
	when(crashed, isProgram, faultWasRecent).unless(wasSupervised).say(func(f *failure) string {
		return fmt.Sprintf("It exited %s after the fault began.", rounded(f.v.At-f.faultStart))
	}),
}

func isProgram(f *failure) bool { return f.Outlives }

// wasSupervised holds with --restart, where only an exit that no fault explains fails.
func wasSupervised(f *failure) bool { return f.v.Trigger == rule.Supervised }

// faultWasRecent allows for a lease that expires after its fault has ended.
func faultWasRecent(f *failure) bool {
	return f.faultStart > 0 && slices.ContainsFunc(f.faults(), func(fault record.Fault) bool {
		return between(f.v.At, fault.From, f.Ended(fault.To)+f.Bounds().Failover())
	})
}
