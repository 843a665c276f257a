// Package disruption computes the periods in which a cluster was disrupted. The checks use them to decide what they may require of the
// manager at each moment.
//
// The input is the list of faults and the observations of the control client. The control client is the harness's own etcd client. It has
// the manager's endpoints and suffers the same faults, but it asks every member. If no member answers its reads within the manager's
// request timeout, the cluster has an outage. etcd may then be down, or only so slow that a client with a longer timeout could still read.
//
//	   a fault starts                    the control client cannot read    it can read again
//	─────────┼───────────────────────┼─────────────────┼───────────────────────────┼───────────────────────┼──►
//	         └─── FailoverWindows ───┘                 └────────── Outages ────────┴────── Recovery ───────┘
//	            one failover bound                                                    one failover bound
//
// [Compute] derives the outages. record.Record.Disruptions calls it, and then adds the periods that depend on the failover bound.
package disruption

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
)

// KeepaliveBound is the name of the longer failover bound that applies when the manager can detect a fault only by an unanswered gRPC ping.
const KeepaliveBound = "keepalive"

// ReconnectBound is the name of the shorter failover bound that applies after the end of a fault that only closed or refused connections.
const ReconnectBound = "reconnect"

// ControlTimeout returns the control client's request timeout. It is twice the manager's, so that the record can distinguish a late answer
// from a lost one.
func ControlTimeout(t bound.Timing) time.Duration { return 2 * t.RequestTimeout }

// WithoutUserLimit returns the bounds that would apply if the user had not set Timing.Within.
func WithoutUserLimit(t bound.Timing) bound.Bounds {
	t.Within = 0
	return bound.Bounds{Timing: t}
}

// Observations is the input of [Compute]: the faults of one cluster, and what one manager's control client observed there.
type Observations struct {
	bound.Bounds
	End time.Duration // the end of the record
	// Faults, ManagerFaults, ReadOnly and MemberFaults are copied to Faults, ClientFaults, ReadOnly and Cut of [Times].
	Faults, ManagerFaults, ReadOnly []Span
	MemberFaults                    []MemberFault
	// Reads, Updates and Leases are the control client's reads, watch events and attempts to hold a lease. Each list is sorted by Sent.
	Reads, Updates, Leases []Answer
	// Restored lists the times at which the cluster was restored from a backup.
	Restored []time.Duration
	// TargetChanges lists the times at which the manager was given new endpoints or certificates for the cluster.
	TargetChanges []time.Duration
}

// An Answer is the timing of one request that the control client sent to a member. Answered is negative if the request failed or timed out.
// For a watch event, Sent is when the update was committed and Answered is when the event arrived.
type Answer struct {
	Member         string
	Sent, Answered time.Duration
	// Endpoints is the number of endpoints in the manager's configuration at the time of a read. It is zero if Member was not one of them.
	Endpoints int
}

// Times lists the periods in which a cluster was disrupted, by kind of disruption. Periods may overlap, also within one list.
type Times struct {
	// Faults lists the periods of the faults that the manager may have noticed.
	Faults []Span
	// ClientFaults lists the periods of the faults that targeted the manager itself rather than the cluster.
	ClientFaults []Span
	// ReadOnly lists the periods in which a fault made the cluster refuse writes.
	ReadOnly []Span
	// Cut has one element for each fault and each member that the fault affected.
	Cut []MemberFault
	// FailoverWindows lists the periods in which the manager may still be failing over. A window begins when a fault starts
	// or ends, when a paused workload resumes, and when a lease can be held again. It lasts for one failover bound. Inside a window, the
	// view may be as stale as the window is long.
	FailoverWindows []Span
	// Outages lists the periods in which no member answered the control client's reads within the request timeout, or no member
	// sent watch events.
	Outages []Span
	// Recovery lists the periods besides the outages in which the view may have any staleness: the time to recover after an outage or a
	// restore, and the periods in which the record may be missing writes.
	Recovery []Span
	// Unconfirmed lists the periods after a restore in which only a minority of the manager's endpoints answered. The manager may refuse
	// the restored data then; see [RestoreWait]. Recovery includes these periods.
	Unconfirmed []Span
	// NoLease lists the periods in which the control client could not hold a lease.
	NoLease []Span
	// Late lists the periods in which the view is allowed extra staleness, for example because the control client's answers were slow too.
	Late     []Lag
	observed Observations
}

// A MemberFault describes what one fault did to one member, as the manager would experience it. None of its flags need be set.
type MemberFault struct {
	Span
	Member         string
	Unreachable    bool // requests may not have reached the member
	DropsResponses bool // any watch response may have been lost, including progress notifications
	Withheld       bool // the member held back or lost watch events
	// UserLimit is how long the manager may keep a dead connection to the member open, if that is longer than
	// [bound.Bounds.DeadConnection]. It is zero unless the fault has a user limit or the [KeepaliveBound].
	UserLimit time.Duration
	// Delays means that the withheld events arrive late rather than never.
	Delays bool
}

// A Lag is a period in which the view may be staler than normal by Delay.
type Lag struct {
	Span
	Delay time.Duration
}

// Recovering returns the periods in which the manager may still be recovering, or could not use the cluster at all.
func (t Times) Recovering() Spans { return Union(t.FailoverWindows, t.Outages, t.Recovery, t.NoLease) }

// Disrupted returns the periods in which a fault was active or the manager may have been recovering.
func (t Times) Disrupted() Spans { return Union(t.Faults, t.Recovering()) }

// SteadyStateLimit returns the staleness limit at the given time for a view that is not recovering from anything:
// [bound.Bounds.SteadyStateLimit] plus the largest Lag at that time.
func (t Times) SteadyStateLimit(at time.Duration) time.Duration {
	var delay time.Duration
	for _, l := range t.Late {
		if l.From <= at && at <= l.To {
			delay = max(delay, l.Delay)
		}
	}
	return t.observed.SteadyStateLimit() + delay
}

// Delivered estimates when an update that was committed at the given time could have reached the manager. The control client misses
// updates while it reconnects, so it may not have received this one. Delivered therefore uses the delay of the first update that the
// control client received from then on, or no delay if there was none.
func (t Times) Delivered(committed time.Duration) time.Duration {
	// The commit time is when the writer got its response, and the watch event may arrive slightly before that.
	first, ok := firstAnswer(t.observed.Updates, committed-t.observed.Timing.Observe)
	if !ok {
		return committed
	}
	return committed + first.Answered - first.Sent
}

// GotUpdate reports whether an update was committed and reached the control client during a span.
func (t Times) GotUpdate(during Span) bool {
	first, ok := firstAnswer(t.observed.Updates, during.From)
	return ok && first.Answered <= during.To
}

// Readable returns the first time at or after since at which the control client could read. It returns since itself if the next read was
// answered within a heartbeat, or if no later read was answered.
func (t Times) Readable(since time.Duration) time.Duration {
	reads := t.observed.Reads
	i := slices.IndexFunc(reads, func(a Answer) bool { return a.Sent >= since })
	if first, ok := firstAnswer(reads, since); ok && first.Answered-reads[i].Sent > t.observed.Timing.Heartbeat {
		return first.Answered
	}
	return since
}

// firstAnswer returns the answer that arrived first among the requests that were sent at or after since.
func firstAnswer(answers []Answer, since time.Duration) (first Answer, ok bool) {
	for _, a := range answers {
		if a.Sent < since || a.Answered < 0 {
			continue
		}
		if !ok || a.Answered < first.Answered {
			first = a
			ok = true
		}
	}
	return first, ok
}

// OneMemberLeft returns the periods in which at most one member answered the control client promptly. It returns nil if the control client
// read from only one member.
func (t Times) OneMemberLeft() (alone []Span) {
	whole, answering := Span{To: t.observed.End}, map[string][]Span{}
	for member, reads := range byMember(t.observed.Reads) {
		waited, late := t.observed.Gaps(reads, "")
		for _, l := range late {
			waited = append(waited, l.Span)
		}
		answering[member] = Union(waited).Without(whole)
	}
	for member := range answering {
		others := maps.Clone(answering)
		if delete(others, member); len(others) > 0 {
			alone = append(alone, Union(slices.Collect(maps.Values(others))...).Without(whole)...)
		}
	}
	return alone
}

func byMember(answers []Answer) map[string][]Answer {
	by := map[string][]Answer{}
	for _, a := range answers {
		by[a.Member] = append(by[a.Member], a)
	}
	return by
}

// CutOff returns the periods in which a fault made the member unreachable or dropped its watch responses. An empty name matches every
// member.
func (t Times) CutOff(member string) Spans {
	var cut []Span
	for _, c := range t.Cut {
		if (member == "" || c.Member == member) && (c.Unreachable || c.DropsResponses) {
			cut = append(cut, c.Span)
		}
	}
	return Union(cut)
}

// Compute derives a cluster's outages and lags from the observations. It leaves Changed and Recovery empty.
func Compute(o Observations) (t Times) {
	t.Faults, t.ClientFaults, t.ReadOnly, t.Cut, t.observed = o.Faults, o.ManagerFaults, o.ReadOnly, o.MemberFaults, o
	t.Outages, t.Late = o.Gaps(o.Reads, "the control client's reads failed or took longer than the request timeout")
	_, lags := o.Gaps(o.Updates, "")
	t.Late = append(t.Late, lags...)
	t.Outages = append(t.Outages, o.withheldSpans()...)
	t.NoLease, _ = o.Gaps(o.Leases, "the control client could not hold a lease")
	t.Unconfirmed = o.unconfirmedSpans()
	return t
}

// withheldSpans returns the periods in which faults withheld the watch events of every member that still answered reads. Such a period
// counts as an outage even though reads succeed, because there is no member that a watching manager could move to.
func (o Observations) withheldSpans() (spans []Span) {
	var all []Span
	withheld := map[string][]Span{} // by member
	for _, c := range o.MemberFaults {
		if c.Withheld && !o.isBriefDelay(c) {
			all, withheld[c.Member] = append(all, c.Span), append(withheld[c.Member], c.Span)
		}
	}
	for _, during := range Union(all) {
		reads := map[string][]Answer{}
		for _, a := range o.Reads {
			if during.From <= a.Sent && a.Sent <= during.To {
				reads[a.Member] = append(reads[a.Member], a)
			}
		}
		var sends []Span
		for member, answers := range reads {
			if slices.ContainsFunc(answers, func(a Answer) bool { return a.Answered >= 0 }) {
				silent, _ := o.Gaps(answers, "")
				sends = append(sends, Union(silent, withheld[member]).Without(during)...)
			}
		}
		if len(reads) > 0 {
			during.Why = "each member withheld its updates or did not answer the control client in time"
			spans = append(spans, Union(sends).Without(during)...)
		}
	}
	return spans
}

// isBriefDelay reports whether c only delayed watch events, and at least one event arrived within the request timeout while c was active.
// Such a delay counts as a lag rather than as an outage.
func (o Observations) isBriefDelay(c MemberFault) bool {
	end := c.To
	if c.Length() > o.Timing.RequestTimeout {
		// Healing the fault releases the delayed events early. Ignore the last ones, because they understate the delay.
		end -= o.Timing.Heartbeat
	}

	return c.Delays && slices.ContainsFunc(o.Updates, func(a Answer) bool {
		during := c.From < a.Sent && a.Answered <= end
		return during && a.Member == c.Member && a.Answered-a.Sent <= o.Timing.RequestTimeout
	})
}

// Gaps returns the periods in which the control client had to wait for answers. A request's wait lasts until the first answer to that
// request or to any later one, from any member.
//
//   - A wait of at most a heartbeat is normal, and is ignored.
//   - A wait longer than the request timeout is an outage. Its span gets the reason why. So is the wait for a response that takes exactly
//     that long, because the manager's request times out at the same instant.
//   - Any other wait is a lag. Its span is extended by [bound.Bounds.SteadyStateLimit], the time that an update may then need to
//     reach the view.
//
// The answers must be sorted by Sent. Both results are in reverse chronological order.
func (o Observations) Gaps(answers []Answer, why string) (outages []Span, lags []Lag) {
	next := o.End // the earliest answer to the current request or to a later one
	for _, a := range slices.Backward(answers) {
		if a.Answered >= 0 {
			next = min(next, a.Answered)
		}
		wait := next - a.Sent
		answeredAtTimeout := wait == o.Timing.RequestTimeout && a.Answered == next
		switch {
		case wait <= o.Timing.Heartbeat:
		case wait > o.Timing.RequestTimeout || answeredAtTimeout:
			if n := len(outages); n > 0 && outages[n-1].From <= next {
				outages[n-1].From = a.Sent
			} else {
				outages = append(outages, Span{a.Sent, next, why})
			}
		default:
			to := next + o.SteadyStateLimit()
			if n := len(lags); n > 0 && lags[n-1].From <= to {
				lags[n-1].From, lags[n-1].Delay = a.Sent, max(lags[n-1].Delay, wait)
			} else {
				lags = append(lags, Lag{Span{a.Sent, to, "the control client had to wait for etcd too"}, wait})
			}
		}
	}
	return outages, lags
}

// Slow reports whether the members were slow during the span but otherwise healthy, so that the manager had no reason to leave one.
// That requires that every read of the control client was answered within [bound.Bounds.Bearable], and that at least one read took longer
// than half a heartbeat. A span shorter than the request timeout is too short to tell, and Slow returns false for it.
func (t Times) Slow(during Span) (slow bool) {
	if slices.ContainsFunc(t.Cut, func(c MemberFault) bool {
		return (c.Withheld || c.DropsResponses) && c.From <= during.From && during.To <= c.To
	}) {
		return false // a watch may have been silent even though reads succeeded
	}
	// A manager may leave a member whose events arrive later than its probe's grace period allows. Only half of that period is used here,
	// because on the manager's own connection an event may also queue behind another message. Every manager must tolerate a delay of two
	// heartbeats.
	grace := max(cmp.Or(t.observed.Timing.ProbeGrace/2, t.observed.Bearable()), 2*t.observed.Timing.Heartbeat)
	late := func(a Answer) bool { return during.From <= a.Sent && a.Sent <= during.To && a.Answered-a.Sent > grace }
	if slices.ContainsFunc(t.observed.Updates, late) {
		return false
	}
	for _, a := range t.observed.Reads {
		if wait := a.Answered - a.Sent; during.From <= a.Sent && a.Sent <= during.To {
			if a.Answered < 0 || wait > t.observed.Bearable() {
				return false
			}
			slow = slow || wait > t.observed.Timing.Heartbeat/2
		}
	}
	return slow && during.Length() >= t.observed.Timing.RequestTimeout && !Union(t.Outages).Overlaps(during)
}
