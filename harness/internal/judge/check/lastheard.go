package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file estimates when the manager's idle timer started. The record says when a member last sent a response on a watch, but several
// events can restart the timer after that. The check gives the manager the benefit of the doubt, and uses the latest of them:
//
//	 last sent    a late response   an error                  timeout    report due
//	─────┼──────────────┼──────────────┼─────────────────────────┼────────────┼────►
//	                              timerStart                     └─ IdleLate ─┘

// timerStart returns the latest time at which the manager's idle timer may have started. Each of these events restarts the timer, provided
// that it happens before the timer would have fired:
//
//   - A response that was sent earlier reaches the manager, or may have reached it.
//   - A fault on the manager itself, such as a frozen process, ends.
//   - The manager opens another watch on the same key, or gets a response on such a watch.
//   - The view gets an error other than an idle timeout. One error does not extend the time in which a further error counts, or a manager
//     that kept failing would never have to report a timeout.
//
// mayHaveLeft reports whether one of the last two happened, in which case the manager may have abandoned this watch.
func (s silentWatch) timerStart() (start time.Duration, mayHaveLeft bool) {
	timeout := s.Timing.IdleTimeout
	start = s.period.From
	responses, activity := s.clientActivity()
	if !s.hasExactArrivals() {
		responses = append(responses, s.silencingFaultEnds()...)
		activity = append(activity, s.otherWatchActivity()...)
	}

	restarts := slices.Concat(responses, activity, s.disruptionsOf(s.watch.Cluster).ClientFaults)
	slices.SortFunc(restarts, func(a, b span) int { return cmp.Compare(a.From, b.From) })

	lastError := s.lastError(start)
	for _, restart := range restarts {
		if restart.From >= max(start, lastError)+s.queueingDelay()+timeout {
			break
		}
		if restart.To > start {
			start = restart.To
			lastError = s.lastError(start)
		}
	}

	hasOtherWatch := slices.ContainsFunc(activity, func(a span) bool { return s.period.From < a.To && a.From <= start })
	return max(start+s.queueingDelay(), lastError), hasOtherWatch || lastError > 0
}

// lastError returns the time of the view's last error, other than an idle timeout, between errorsCountFrom and the time when the report is
// due for a timer that started at start. It returns zero if there is no such error.
func (s silentWatch) lastError(start time.Duration) time.Duration {
	due := start + s.queueingDelay() + s.Timing.IdleTimeout + s.Bounds().IdleLate()
	for _, e := range slices.Backward(s.Errors) {
		isOther := e.Cluster == s.watch.Cluster && e.Idle == 0
		if isOther && between(e.At, s.errorsCountFrom(), due) {
			return e.At
		}
	}
	return 0
}

// errorsCountFrom returns the earliest time at which an error of the view can be a reaction to this silence. It skips the first moments of
// the watch, because the harness may see the error that ended the previous watch only after this one has been opened.
func (s silentWatch) errorsCountFrom() time.Duration {
	return max(s.period.From, s.watch.Opened+min(s.Bounds().IdleLate(), s.Timing.IdleTimeout/2))
}

// hasExactArrivals reports whether the record says exactly when each response reached the manager. That is true only in virtual time. In
// real time a proxy records the response, and a delay may come after the proxy.
func (s silentWatch) hasExactArrivals() bool { return s.Timing.Virtual() && s.isTrafficSeen() }

// isTrafficSeen reports whether the harness observed the manager's end of a watch on this key, and not only the member's end.
func (s silentWatch) isTrafficSeen() bool {
	log := s.DeliveryLog(s.watch.Cluster)
	return log != nil && slices.ContainsFunc(log.Watches, func(w delivery.Watch) bool { return w.Key == s.watch.Key })
}

// clientActivity returns the times, after the start of the silence, at which the manager requested a watch on the same keys or received a
// response on one. own has the times for this watch and earlier ones, and later has those for watches that were requested afterwards. Each
// time is returned as a span of zero length.
func (s silentWatch) clientActivity() (own, later []span) {
	candidates := s.clientWatches()
	if len(candidates) == 0 {
		return nil, nil
	}

	for _, w := range s.DeliveryLog(s.watch.Cluster).Watches {
		if !slices.ContainsFunc(candidates, func(c delivery.Watch) bool { return c.Range == w.Range }) {
			continue
		}

		for _, at := range slices.Concat([]time.Duration{w.Requested, w.Confirmed}, w.Responses) {
			switch {
			case at <= s.period.From:
			case w.Requested <= s.watch.Opened:
				own = append(own, span{From: at, To: at})
			default:
				later = append(later, span{From: at, To: at})
			}
		}
	}
	return own, later
}

// otherWatchActivity returns the periods in which another watch on the same key was open and not silent, as seen by its member.
func (s silentWatch) otherWatchActivity() (active []span) {
	for _, other := range s.Watches {
		if other.ID == s.watch.ID || other.Cluster != s.watch.Cluster || other.Key != s.watch.Key {
			continue
		}

		from := other.Opened
		for _, gap := range silences(s.manager, other) {
			active = append(active, span{From: from, To: gap.From})
			from = gap.To
		}
	}
	return active
}

// silencingFaultEnds returns the end of each fault that silenced this watch's member, as a span of zero length. A response that such a
// fault held back may reach the manager at that time.
func (s silentWatch) silencingFaultEnds() (ends []span) {
	for _, f := range s.FaultsOn(s.watch.Cluster) {
		if f.To >= 0 && f.Touches(s.watch.Cluster, s.watch.Member, record.Silent) {
			ends = append(ends, span{From: f.To, To: f.To})
		}
	}
	return ends
}

// queueingDelay returns how long a slow link or member may have delayed the last response, and with it the start of the timer. Each fault's
// delay counts twice, once for the request and once for the response. The result is zero if the exact arrival times are known, or if the
// delay is at most a heartbeat, which IdleLate already allows for.
func (s silentWatch) queueingDelay() (total time.Duration) {
	if s.hasExactArrivals() {
		return 0
	}

	for _, f := range s.FaultsOn(s.watch.Cluster) {
		queued := 2 * f.Scope.Slow
		overlaps := f.From <= s.period.To && s.period.From <= s.Ended(f.To)+queued
		if overlaps && f.Touches(s.watch.Cluster, s.watch.Member, 0) {
			total += queued
		}
	}

	if total <= s.Timing.Heartbeat {
		return 0
	}
	return total
}

// clientWatches returns the watches, as seen from the manager's end, that may be the same as s.watch, which is seen from the member's end.
// The two ends are matched by key and time, so there may be more than one candidate.
func (s silentWatch) clientWatches() (all []delivery.Watch) {
	log := s.DeliveryLog(s.watch.Cluster)
	if log == nil {
		return nil
	}

	for _, own := range log.Watches {
		if own.Key == s.watch.Key && between(s.watch.Opened, own.Requested, own.Closed) {
			all = append(all, own)
		}
	}
	return all
}
