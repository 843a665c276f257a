package oracle

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A member knows when it last sent something on a watch, but the client's idle timer may have started later:
//
//	 last sent    a late response   an error                  timeout        due
//	─────┼──────────────┼──────────────┼─────────────────────────┼────────────┼────►
//	                               lastHeard                     └─ IdleLate ─┘

// lastHeard returns the latest instant at which the client's idle timer may have started. These move it, if they come before the timeout:
//
//   - a response that arrives late, or may have
//   - the end of a fault of the client itself
//   - a new watch of the same key, and its responses
//   - an error of the view. But errors do not prolong each other, so they add one timeout at most.
//
// After either of the last two, the client may have left the watch.
func (s silentWatch) lastHeard() (heard time.Duration, mayHaveLeft bool) {
	timeout := s.Timing.IdleTimeout
	heard = s.period.From
	responses, activity := s.clientActivity()
	if !s.isExact() {
		responses = append(responses, s.releases()...)
		activity = append(activity, s.twinActivity()...)
	}

	restarts := slices.Concat(responses, activity, s.troubleOf(s.watch.Cluster).ClientFaults)
	slices.SortFunc(restarts, func(a, b span) int { return cmp.Compare(a.From, b.From) })

	lastError := s.lastError(heard)
	for _, restart := range restarts {
		if restart.From >= max(heard, lastError)+s.delay()+timeout {
			break
		}
		if restart.To > heard {
			heard = restart.To
			lastError = s.lastError(heard)
		}
	}

	hasTwin := slices.ContainsFunc(activity, func(a span) bool { return s.period.From < a.To && a.From <= heard })
	return max(heard+s.delay(), lastError), hasTwin || lastError > 0
}

// lastError returns when the view last got an error in this silence, before a timer that started at an instant was due; zero if it did not.
func (s silentWatch) lastError(start time.Duration) time.Duration {
	due := start + s.delay() + s.Timing.IdleTimeout + s.Bounds().IdleLate()
	for _, e := range slices.Backward(s.Errors) {
		isOther := e.Cluster == s.watch.Cluster && e.Idle == 0
		if isOther && between(e.At, s.reactionsFrom(), due) {
			return e.At
		}
	}
	return 0
}

// reactionsFrom returns from when an error can be about this silence. That of the previous watch may be seen just after this one has begun.
func (s silentWatch) reactionsFrom() time.Duration {
	return max(s.period.From, s.watch.Opened+min(s.Bounds().IdleLate(), s.Timing.IdleTimeout/2))
}

// isExact reports whether the record says when each response reached the client. In real time, a proxy may have seen it before a delay.
func (s silentWatch) isExact() bool { return s.Timing.Virtual() && s.isTrafficSeen() }

func (s silentWatch) isTrafficSeen() bool {
	log := s.DeliveryLog(s.watch.Cluster)
	return log != nil && slices.ContainsFunc(log.Watches, func(w delivery.Watch) bool { return w.Key == s.watch.Key })
}

// clientActivity returns when responses on this watch reached the client, and when it requested later watches of the same keys or got
// their responses.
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

// twinActivity returns the periods in which members opened other watches of the same key, or sent responses on them.
func (s silentWatch) twinActivity() (active []span) {
	for _, twin := range s.Watches {
		if twin.ID == s.watch.ID || twin.Cluster != s.watch.Cluster || twin.Key != s.watch.Key {
			continue
		}

		from := twin.Opened
		for _, gap := range silences(s.manager, twin) {
			active = append(active, span{From: from, To: gap.From})
			from = gap.To
		}
	}
	return active
}

// releases returns when faults ended that may have held back a response.
func (s silentWatch) releases() (ends []span) {
	for _, f := range s.FaultsOn(s.watch.Cluster) {
		if f.To >= 0 && f.Touches(s.watch.Cluster, s.watch.Member, record.Silent) {
			ends = append(ends, span{From: f.To, To: f.To})
		}
	}
	return ends
}

// delay returns how much later a slow link or member may start the timer. A response may queue behind another. IdleLate allows for a
// heartbeat.
func (s silentWatch) delay() (total time.Duration) {
	if s.isExact() {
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

// clientWatches returns the client's watches that can be this one.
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
