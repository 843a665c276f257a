package diagnosis

import (
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/harm"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about what may have kept a client from acting. A client that could not act may well have the fix.

// prompt is how soon a client reacts if nothing holds it up, with the time that a probe needs to see it.
const prompt = 1250 * time.Millisecond

// waits returns the calls that failed or had to wait between an instant and the failure. method selects some; empty: all.
func (f *failure) waits(since time.Duration, method string) []delivery.Wait {
	return slices.DeleteFunc(slices.Clone(f.log.Waits), func(w delivery.Wait) bool {
		return w.To < since || w.From > f.v.At || !strings.Contains(w.Method, method)
	})
}

// lasted returns how long a call waited.
func (f *failure) lasted(w delivery.Wait) time.Duration { return min(w.To, f.End) - w.From }

// stillWaits reports whether, at the failure, the client was waiting for a call of one of the methods that outlasted a short timeout.
func (f *failure) stillWaits(methods ...string) bool {
	return slices.ContainsFunc(f.waits(f.v.At, ""), func(w delivery.Wait) bool {
		return slices.Contains(methods, w.Method) && f.lasted(w) > shortTimeout
	})
}

// hindered reports whether the client may have been waiting for etcd, in any cluster, between an instant and the failure.
func (f *failure) hindered(since time.Duration) bool {
	long := func(w delivery.Wait) bool { return min(w.To, f.v.At)-max(w.From, since) > prompt }
	for _, log := range f.Told {
		if slices.ContainsFunc(log.Waits, long) {
			return true
		}
	}
	return slices.ContainsFunc(f.faults(), func(fault record.Fault) bool {
		return fault.From <= f.v.At && slices.ContainsFunc(fault.Hurt(), func(member string) bool {
			// gRPC keeps dialing a member that is down, but sends its calls over the connections that it has.
			isBypassed := f.wentDown(member, fault) && f.connected(since)
			return !isBypassed && f.hidesCalls(fault, member) && f.exposed(fault, member, since)
		})
	})
}

// exposed reports whether the client used a member during its fault, and could still have been waiting for it at an instant.
func (f *failure) exposed(fault record.Fault, member string, at time.Duration) bool {
	end := f.Ended(fault.To)
	held := slices.ContainsFunc(f.connections(), func(c record.Connection) bool {
		return c.Member == member && c.Opened <= min(end, f.v.At) && max(at, fault.From) < f.Ended(c.Closed)
	})
	if end < at { // an answer that was dropped stays lost, and traffic that was held up flows again
		return held && f.Outlives && !f.dropsTraffic(fault, member)
	}
	return held || slices.ContainsFunc(f.log.Uses, func(u delivery.Use) bool {
		return u.Member == member && fault.From <= u.At && u.At <= f.v.At
	})
}

// redials reports whether the client has dialed in vain since an instant, so that it may be in a library's backoff. gRPC's grows to two
// minutes.
func (f *failure) redials(since time.Duration) bool {
	if f.connected(f.v.At - prompt) {
		return false
	}
	for _, c := range f.connections() { // a dial that got it a connection to a healthy member was not in vain
		if f.isHealthy(c.Member) && f.lastChange < c.Opened && c.Opened < f.v.At-prompt {
			since = max(since, c.Opened)
		}
	}
	return f.countSent(record.Dials, "", since.Truncate(time.Second)+time.Second, f.v.At) > 0
}

// mayBeStuck reports whether the client may have been waiting for a bad member during a period. With unsent, only a request counts that
// could not reach the member, since the others are seen.
func (f *failure) mayBeStuck(from, to time.Duration, unsent bool) bool {
	return slices.ContainsFunc(f.faults(), func(fault record.Fault) bool {
		inForce := fault.From < to && from < f.Ended(fault.To)
		swallows := leavesHalfOpen(fault) || fault.Scope.Harm.Has(harm.DropsResponses|harm.DropsRenewals)
		matters := inForce || swallows && fault.From < to // what it has swallowed stays unanswered after it ends
		usedMember := slices.ContainsFunc(f.connections(), func(c record.Connection) bool {
			open := c.Opened < min(to, f.Ended(fault.To)) && from < f.Ended(c.Closed)
			counts := !unsent || f.dropsTraffic(fault, c.Member)
			return open && counts && slices.Contains(fault.Hurt(), c.Member)
		})
		wasHitItself := inForce && fault.Scope.Itself()
		return wasHitItself || matters && usedMember
	})
}

// couldSend reports whether the client was free to send a request to etcd for one request timeout before an instant.
func (f *failure) couldSend(until time.Duration) bool {
	from := until - f.Timing.RequestTimeout
	return !f.at(until).hindered(from) && !f.mayBeStuck(from, until, true)
}

// couldGetAnswer is couldSend for a client that first needs an answer from etcd. since is when it last had one.
func (f *failure) couldGetAnswer(since, until time.Duration) bool {
	from := until - f.Timing.RequestTimeout
	// A backoff that doubles never pauses for longer than it has been failing.
	mayBackOff := !f.connected(until) && f.countSent(record.Dials, "", (since+until)/2, until) > 0
	return !mayBackOff && !f.at(until).hindered(from) && !f.mayBeStuck(from, until, false)
}
