package bench

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// rereads returns a measurement's Rereads. Each key at which a read began stands for one part of the client's data, and the result is how
// often the average part was read. So a read of all prefixes counts as one, in however many pages.
func rereads(log *delivery.Log, during trouble.Span) float64 {
	if log == nil || len(log.Updates) == 0 {
		return -1
	}

	reads := dataReads(log)
	parts := map[string]bool{}
	for _, read := range reads {
		if read.At <= during.To {
			parts[read.Key] = true
		}
	}

	partsRead := 0
	for _, read := range reads {
		if read.At < during.From || read.At > during.To {
			continue
		}
		for key := range parts {
			if read.Has(key) {
				partsRead++
			}
		}
	}
	return float64(partsRead) / float64(max(1, len(parts)))
}

// dataReads returns the reads that loaded the values of keys that the client follows. If it follows a range, reads of single keys are
// probes or concern its own keys, and are left out.
func dataReads(log *delivery.Log) (reads []delivery.Update) {
	followed := log.Followed()
	followsRange := slices.ContainsFunc(followed, func(r delivery.Range) bool { return r.End != "" })
	for _, u := range log.Updates {
		if u.Source != delivery.Read || followsRange && u.End == "" {
			continue
		}

		overlaps := func(r delivery.Range) bool { return r.Has(u.Key) || u.Has(r.Key) }
		isFollowed := len(followed) == 0 || slices.ContainsFunc(followed, overlaps) // a slow poller may not be recognized yet
		if isFollowed && !log.IsProbe(u) {
			reads = append(reads, u)
		}
	}
	return reads
}
