package gobuild

import (
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	_ "unsafe" // for go:linkname
)

// This file makes a seed replay exactly: the same binary and the same seed give the same timeline, down to each goroutine switch.
//
// Virtual time alone is not enough: the Go scheduler decides the order of simultaneous events, and it depends on random numbers and on
// timing. [WriteOverlay] makes an overlay for go build, from the user's own Go sources, that changes a few lines of the Go runtime and of
// the packages os and syscall:
//
//	stormwatch overlay DIR ──► DIR/overlay.json ──► go build -overlay DIR/overlay.json ──► a replay build
//
// A binary built with this overlay is called a replay build. Only the first run in each process replays exactly. That run needs a single
// processor and no garbage collection, which [PrepareReplay] arranges.

// built is linked to a variable that only the patched runtime of a replay build has, and which is true there. In a plain build it is false.
//
//go:linkname built runtime.stormwatchReplay
var built bool

// state is linked to the state of the generator from which a replay build's runtime draws all random numbers inside a synctest bubble.
//
//go:linkname state runtime.stormwatchState
var state uint64

// IsReplayBuild reports whether this is a replay build.
func IsReplayBuild() bool { return built }

// ReplayMemoryLimit is the size in bytes up to which a process of a replay build collects no garbage.
const ReplayMemoryLimit = 4 << 30

// ReplayEnvironment returns the given variables, followed by those that a process of a replay build needs in order to replay exactly. They
// select one processor, and turn off garbage collection below the memory limit. Package exec uses the last value of each variable.
func ReplayEnvironment(of []string) []string {
	return append(slices.Clip(of), "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT="+strconv.FormatInt(ReplayMemoryLimit, 10))
}

// PrepareReplay must be called before the run in a replay build. It selects one processor, turns off garbage collection, and seeds the
// runtime's random numbers. It does nothing in a plain build.
func PrepareReplay(seed uint64) {
	if !built {
		return
	}
	if !IsInexact() {
		debug.SetGCPercent(-1)
	}
	runtime.GOMAXPROCS(1)
	state = seed
}
