package delivery

import (
	"slices"
	"time"
)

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

// Overlap names the subjects of which a view listed several values side by side, from At on.
type Overlap struct {
	At       time.Duration
	Subjects []string
}

// RecordOverlap notes the names of the subjects of which the view lists several values now, in order.
func (l *Log) RecordOverlap(subjects []string) {
	if !slices.Equal(subjects, l.OverlapAt(l.now)) {
		l.Overlaps = append(l.Overlaps, Overlap{l.now, subjects})
	}
}

// OverlapAt returns the names of the subjects of which the view listed several values at an instant.
func (l *Log) OverlapAt(at time.Duration) []string {
	for _, o := range slices.Backward(l.Overlaps) {
		if o.At <= at {
			return o.Subjects
		}
	}
	return nil
}
