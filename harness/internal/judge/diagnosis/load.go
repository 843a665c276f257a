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

// busyLoopRate is a rate of attempts per second that a client with any reasonable backoff stays below.
const busyLoopRate = 15

// budgets maps each traffic rule of the check "gentleness" to the kind of traffic that it limits.
var budgets = map[string]struct {
	kind delivery.Sending
	noun string
}{
	rule.TooManyDials:    {delivery.Dials, "connection attempts"},
	rule.TooManyWatches:  {delivery.Watches, "new watches"},
	rule.TooManyRequests: {delivery.Requests, "requests"},
}

var noBackoff = rules{
	broke(rule.TooManyObjectWatches).when(isController),
	// A high number of attempts does not prove that there is no backoff: a new etcd client dials every member, and each of many watches may
	// have its own backoff.
	broke(rule.TooManyDials, rule.TooManyWatches, rule.TooManyRequests).when(retriedAtOnce, exceededAnyBackoff).unless(isController).
		say(describePeakRate),
	// This rule needs no busy-loop mark, because etcd may stop refusing watches before the log would add one.
	broke(rule.TooManyWatches).when(retriedRefusedWatch, exceededBackoffOfEachWatch).unless(isController).say(describePeakRate),
}

func describePeakRate(f *failure) string {
	return fmt.Sprintf("It made up to %d %s a second without a pause, from %s on.",
		f.peakRate(), budgets[f.v.Rule].noun, record.Stamp(f.v.At))
}

func isController(f *failure) bool { return f.Kubernetes.IsReplica }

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
		if !f.IsLockWatch(w) {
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

// exceededBackoffOfEachWatch holds if the peak rate is too high even if every watch that the manager had before the first fault retries
// with its own backoff. Watches of the same key count separately.
func exceededBackoffOfEachWatch(f *failure) bool {
	usual := len(f.WatchesAt(f.v.Cluster, f.Disturbed()-1))
	return usual > 0 && f.peakRate() >= busyLoopRate*usual
}

// hadErrors reports whether the manager may have been getting errors in the second before the time at.
func (f *failure) hadErrors(at time.Duration) bool {
	recent := func(t time.Duration) bool { return at-time.Second <= t && t <= at }
	return slices.ContainsFunc(f.faults(), func(fault record.Fault) bool { return fault.IsActive(at) }) ||
		slices.ContainsFunc(f.log.Waits, func(w delivery.Wait) bool { return w.Failed && recent(w.To) }) ||
		slices.ContainsFunc(f.log.Follows, func(p delivery.FollowPeriod) bool { return p.Lost && recent(p.To) })
}

var closedClient = rules{
	broke(rule.ClosedClient).say(func(f *failure) string {
		// The evidence begins with a file name, so it must not be capitalized as headline would do.
		calls, _, _ := strings.Cut(f.v.Evidence, "; ")
		return calls + "."
	}),
}

// falseHealth does not apply if etcd had delivered the update. A health check against etcd cannot reveal that the manager mishandled data
// that it received, so that is a different bug.
var falseHealth = rules{broke(rule.FalseClaim).unless(updateWasDelivered, checkedRecently)}

// checkedRecently holds if the client had just made a linearizable read, which may have been its health check.
func checkedRecently(f *failure) bool {
	since := f.v.At - f.Bounds().SteadyStateLimit()
	serializable := slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool {
		return u.Serializable && between(u.At, since, f.v.At)
	})
	return f.countSent(delivery.Requests, "range", since, f.v.At) > 0 && len(f.waits(since, "range")) == 0 && !serializable
}

var exitsOnError = rules{
	when(crashed, isProgram, faultWasRecent).unless(wasSupervised).say(func(f *failure) string {
		return fmt.Sprintf("It exited %s after the fault began.", rounded(f.v.At-f.faultStart))
	}),
}

func isProgram(f *failure) bool { return f.Outlives }

// wasSupervised holds if the program ran with --restart. An exit then fails the run only if no fault explains it.
func wasSupervised(f *failure) bool { return f.v.Trigger == rule.Supervised }

// faultWasRecent holds if the failure happened during a fault or shortly after it. The extra time covers a lease that expires after the
// fault has ended.
func faultWasRecent(f *failure) bool {
	return f.faultStart > 0 && slices.ContainsFunc(f.faults(), func(fault record.Fault) bool {
		return between(f.v.At, fault.From, f.Ended(fault.To)+f.Bounds().FaultEstimate())
	})
}
