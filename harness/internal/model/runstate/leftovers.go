package runstate

import "sync/atomic"

// LeakError is the virtual engine's error for a run that was completed, and whose goroutines did not all end.
type LeakError struct {
	Err error
	// OnlyTimers means that each of those goroutines runs a function of [time.AfterFunc].
	OnlyTimers bool
	// Functions names the function that each of those goroutines was started with, and the line at which it waits.
	Functions []string
}

func (e LeakError) Error() string { return e.Err.Error() }

// SkipGracePeriod makes the current virtual run end as soon as its main function returns, like a process that exits. Otherwise a manager
// that is still running would see its cluster vanish, and might crash. A global flag suffices because a process executes one virtual run at
// a time. The virtual engine resets it.
var SkipGracePeriod atomic.Bool
