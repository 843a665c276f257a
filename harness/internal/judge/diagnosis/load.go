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

// This file has the facts about a client's load, and about how it ends.

// busyLoopRate is a number of attempts per second that no backoff allows.
const busyLoopRate = 15

func noBackoff(f *failure) string {
	if f.Replica {
		return byRule(rule.TooManyObjectWatches)(f)
	}
	kind, ok := map[string]record.Sending{
		rule.TooManyDials: record.Dials, rule.TooManyWatches: record.Watches, rule.TooManyRequests: record.Requests,
	}[f.v.Rule]
	most := 0
	for at := f.v.At; ok && at < f.v.At+f.Bounds().Window(); at += time.Second {
		most = max(most, f.countSent(kind, "", at, at))
	}
	// Many attempts are no proof: a new client dials every member, and each of many watches may have its own backoff.
	end := f.v.At + f.Bounds().Window()
	busy := slices.ContainsFunc(f.log.Marks, func(m delivery.Mark) bool {
		return m.What == delivery.BusyLoop(int(kind)) && f.v.At <= m.At && m.At <= end && f.hadErrors(m.At)
	})
	keys := map[string]bool{}
	for _, w := range f.Watches {
		if w.Cluster == f.v.Cluster && !f.OfThing(w) {
			keys[w.Key] = true
		}
	}
	if !busy || most < busyLoopRate*max(1, len(keys)-f.Prefixes) {
		return ""
	}
	what := map[record.Sending]string{record.Dials: "connection attempts", record.Watches: "new watches", record.Requests: "requests"}
	return fmt.Sprintf("It made up to %d %s a second without a pause, from %s on.", most, what[kind], record.Stamp(f.v.At))
}

// hadErrors reports whether the client may have been getting errors in the second before an instant.
func (f *failure) hadErrors(at time.Duration) bool {
	recent := func(t time.Duration) bool { return at-time.Second <= t && t <= at }
	return slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool { return fault.InForce(at) }) ||
		slices.ContainsFunc(f.log.Waits, func(w delivery.Wait) bool { return w.Failed && recent(w.To) }) ||
		slices.ContainsFunc(f.log.Follows, func(p delivery.FollowPeriod) bool { return p.Lost && recent(p.To) })
}

// closedClient returns the start of the evidence. That begins with a file's name, which keeps its case.
func closedClient(f *failure) string {
	if !f.hasRule(rule.ClosedClient) {
		return ""
	}
	calls, _, _ := strings.Cut(f.v.Evidence, "; ")
	return calls + "."
}

func falseHealth(f *failure) string {
	if !f.hasRule(rule.FalseClaim) {
		return ""
	}
	// A recent read may have been the check. And no check against etcd shows that the client has mishandled what it got.
	since := f.v.At - f.Bounds().Usual()
	local := slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool { return u.Serializable && since <= u.At && u.At <= f.v.At })
	checked := f.countSent(record.Requests, "range", since, f.v.At) > 0 && len(f.waits(since, "range")) == 0 && !local
	if _, delivered := f.delivered(); delivered || checked {
		return ""
	}
	return f.headline()
}

func exitsOnError(f *failure) string {
	// Errors end with their fault, but a lease may expire later. With --restart, only an exit that no fault explains fails.
	recent := slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool {
		return fault.From <= f.v.At && f.v.At <= f.Ended(fault.To)+f.Bounds().Failover()
	})
	if !f.crashed() || !f.Outlives || f.faultStart == 0 || !recent || f.v.Trigger == rule.Supervised {
		return ""
	}
	return fmt.Sprintf("It exited %s after the fault began.", rounded(f.v.At-f.faultStart))
}
