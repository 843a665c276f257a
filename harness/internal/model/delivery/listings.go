package delivery

import (
	"slices"
	"time"
)

// Listing summarizes the values of one workload key that appeared in the output of one run of the user's --probe command.
type Listing struct {
	From, To time.Duration
	// Count is the number of values listed. It is zero if the probe failed, showed no value, or marked which value is the current one.
	Count int
	// Oldest and Newest are the sequence numbers of the workload's writes that produced the oldest and the newest listed value.
	Oldest, Newest int
}

// RecordListing notes a run of the probe. A key has no listings until the probe has listed several of its values.
func (l *Log) RecordListing(key string, one Listing) {
	if l.Listings[key] != nil || one.Count > 1 {
		l.Listings[key] = append(l.Listings[key], one)
	}
}

// Overlap names the entries (Subjects) for which a view listed several values at once, from the time At on.
type Overlap struct {
	At       time.Duration
	Subjects []string
}

// RecordOverlap records the sorted names of the entries for which the view currently lists several values.
func (l *Log) RecordOverlap(subjects []string) {
	if !slices.Equal(subjects, l.OverlapAt(l.now)) {
		l.Overlaps = append(l.Overlaps, Overlap{l.now, subjects})
	}
}

// OverlapAt returns the names of the entries for which the view listed several values at the given time.
func (l *Log) OverlapAt(at time.Duration) []string {
	for _, o := range slices.Backward(l.Overlaps) {
		if o.At <= at {
			return o.Subjects
		}
	}
	return nil
}
