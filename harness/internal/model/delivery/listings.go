package delivery

import "time"

// Listing is what one run of a probe has listed of the workload's values of a key.
type Listing struct {
	From, To time.Duration
	// Count is zero if the probe failed or showed no value, or if its output tells the current value from the others.
	Count int
	// Oldest and Newest are numbers of the workload's writes.
	Oldest, Newest int
}

// RecordListing notes a run of the probe. A key has no listings until the probe has listed several of its values.
func (l *Log) RecordListing(key string, one Listing) {
	if l.Listings[key] != nil || one.Count > 1 {
		l.Listings[key] = append(l.Listings[key], one)
	}
}
