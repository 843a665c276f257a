package batch

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// stalledRepeatedly reports whether one fault stalled a view several times. One long stall counts too if several of the client's attempts
// failed during it. Stalls during an outage do not count, since every client has them.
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

// hadOutage reports whether the period overlaps an outage of the cluster, or the recovery from one. No client can be expected to have fresh
// data then.
func hadOutage(r *record.Record, cluster string, from, to time.Duration) bool {
	times := r.Disruptions(cluster)
	for _, outage := range slices.Concat(times.Outages, times.Recovery) {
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

	// All watches of one stream end together, so failures within one heartbeat count as a single attempt.
	return len(failures) > 1 && slices.Max(failures)-slices.Min(failures) > r.Timing.Heartbeat
}
