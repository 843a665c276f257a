package flawed

import (
	"slices"
	"time"
)

// A manager with the dropsWhileBusy trait is busy if more than maxUpdates updates have arrived within busyWindow. The workload writes that
// fast only during a burst.
const (
	maxUpdates = 7
	busyWindow = 250 * time.Millisecond
)

// backlog holds the arrival times of recent updates.
type backlog []time.Time

// add records an update, and reports whether the manager is too busy to show it. Updates that arrive together, as after an outage,
// count as one.
func (b *backlog) add(now time.Time) (busy bool) {
	*b = slices.DeleteFunc(*b, func(at time.Time) bool { return now.Sub(at) >= busyWindow })
	if n := len(*b); n == 0 || now.Sub((*b)[n-1]) >= time.Millisecond {
		*b = append(*b, now)
	}
	return len(*b) > maxUpdates
}
