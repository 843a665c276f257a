package bench

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// rereads returns a measurement's Rereads. Each key at which a read began stands for one part of the client's data, which weighs as much as
// the largest such read. So a read of all prefixes counts as one, in however many pages, and that of a small prefix counts little.
func rereads(log *delivery.Log, during trouble.Span) float64 {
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

// dataReads returns the reads up to an instant that loaded the values of keys that the client follows. If it reads whole ranges, those of
// single keys are probes or concern its own keys, and are left out.
func dataReads(log *delivery.Log, until time.Duration) []delivery.Update {
	followed := log.Followed()
	var ranges, singles []delivery.Update
	for _, u := range log.Updates {
		overlaps := func(r delivery.Range) bool { return r.Has(u.Key) || u.Has(r.Key) }
		isFollowed := len(followed) == 0 || slices.ContainsFunc(followed, overlaps) // a slow poller may not be recognized yet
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
