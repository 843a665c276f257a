package goroutine

import (
	"time"
	_ "unsafe" // for go:linkname
)

// These are variables of the runtime that package gobuild has patched. In a plain build only these declarations exist.

//go:linkname trackMutexes runtime.stormwatchTrackMutexes
var trackMutexes func()

//go:linkname restartRandom runtime.stormwatchRestartRandom
var restartRandom func(seed uint64)

//go:linkname timeSlice runtime.stormwatchTimeSlice
var timeSlice time.Duration

// TrackMutexes lets the clock of the caller's bubble move while goroutines wait for mutexes that are held in it. It must be called when the
// bubble begins, and does nothing in a plain build.
func TrackMutexes() {
	if trackMutexes != nil {
		trackMutexes()
	}
}

// RestartRandom seeds math/rand and the order of maps, selects and timers in the caller's bubble. It does nothing in a plain build.
func RestartRandom(seed uint64) {
	if restartRandom != nil {
		restartRandom(seed)
	}
}

// PreemptRarely lets a goroutine keep the only processor for a second, until restore is called. The machine's speed then does not change
// the order of goroutines, and a watchdog still gets to report an endless loop. It does nothing in a plain build.
func PreemptRarely() (restore func()) {
	timeSlice = time.Second
	return func() { timeSlice = 0 }
}
