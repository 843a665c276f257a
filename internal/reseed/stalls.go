package reseed

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// stalledRepeatedly reports whether one fault stalled a view several times. The view need not have been fresh in between: a client whose
// next attempt fails too has been stalled again. Stalls in an outage do not count, since every client has them.
func stalledRepeatedly(r *record.Record) bool {
	for _, recovery := range r.AllRecoveries("") {
		stalls := 0
		for _, stall := range recovery.Stalls {
			if hadOutage(r, recovery.Cluster, stall.From, stall.To) {
				continue
			}

			stalls++
			if stalls > 1 || failedRepeatedly(r, recovery.Cluster, stall.From, stall.To) {
				return true
			}
		}
	}
	return false
}

// hadOutage reports whether no client could be expected to have fresh data at some time in a period.
func hadOutage(r *record.Record, cluster string, from, to time.Duration) bool {
	times := r.Trouble(cluster)
	for _, outage := range slices.Concat(times.Unreadable, times.Recovery) {
		if outage.From < to && from < outage.To {
			return true
		}
	}
	return false
}

// failedRepeatedly reports whether a client's attempts failed at several instants of a period. An attempt is a watch that ended, or a call
// that was made in the period.
func failedRepeatedly(r *record.Record, cluster string, from, to time.Duration) bool {
	var failures []time.Duration
	for _, w := range r.Watches {
		if w.Cluster == cluster && from <= w.Closed && w.Closed < to {
			failures = append(failures, w.Closed)
		}
	}
	if log := r.DeliveryLog(cluster); log != nil {
		for _, call := range log.Waits {
			if call.Failed && from <= call.From && call.To < to {
				failures = append(failures, call.To)
			}
		}
	}

	// The watches of one stream end together.
	return len(failures) > 1 && slices.Max(failures)-slices.Min(failures) > r.Timing.Heartbeat
}
