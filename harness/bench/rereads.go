package bench

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

// rereads returns how many times the manager read its whole data set during a span, or -1 if its traffic was not seen. The data set is
// divided into parts, one for each key at which a read started, weighted by the most values that such a read returned. Reading every part
// once gives 1, however many pages it takes. Rereading a prefix that holds a tenth of the values gives 0.1.
func rereads(log *delivery.Log, during disruption.Span) float64 {
	if log == nil || len(log.Updates) == 0 {
		return -1
	}

	reads := dataReads(log, during.To)
	parts := map[string]int{}
	for _, read := range reads {
		parts[read.Key] = max(parts[read.Key], read.Values)
	}

	var all, again int
	for key, weight := range parts {
		all += weight
		for _, read := range reads {
			if read.At >= during.From && read.Has(key) {
				again += weight
			}
		}
	}
	return float64(again) / float64(max(1, all))
}

// dataReads returns the reads, up to the time until, that loaded values of keys that the manager follows. If the manager reads whole
// ranges, its reads of single keys are left out, because those are probes or concern its own keys.
func dataReads(log *delivery.Log, until time.Duration) []delivery.Update {
	followed := log.Followed()
	var ranges, singles []delivery.Update
	for _, u := range log.Updates {
		overlaps := func(r delivery.Range) bool { return r.Has(u.Key) || u.Has(r.Key) }
		// If no keys are known to be followed, count every read. The manager may poll too rarely for its keys to have been recognized yet.
		isFollowed := len(followed) == 0 || slices.ContainsFunc(followed, overlaps)
		switch {
		case u.Values == 0 || u.At > until || !isFollowed:
		case u.End == "":
			singles = append(singles, u)
		case !log.IsProbe(u):
			ranges = append(ranges, u)
		}
	}
	if len(ranges) == 0 {
		return singles
	}
	return ranges
}
