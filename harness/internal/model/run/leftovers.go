package run

import "sync/atomic"

// LeakError is the virtual engine's error for a run that was completed, and whose goroutines did not all end.
type LeakError struct{ Err error }

func (e LeakError) Error() string { return e.Err.Error() }

// SkipGracePeriod makes the virtual world that is running end with its body, as a process that exits does. A client that keeps running
// would otherwise see its cluster vanish, and might crash for that. A process has one such world at a time, whose engine resets this.
var SkipGracePeriod atomic.Bool
