package search

import (
	"context"
	"runtime/pprof"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// Controls gives a run of package contract access to internals that an ordinary Chaos test cannot reach.
type Controls struct {
	Chaos    *chaos.Run
	Observer *chaos.Observer
	// Profile is what is known about the component. If Profile.Surveyed is false, this run is the survey that must find it out.
	Profile chaos.Profile
	// Disconnect permanently cuts off the clients whose first endpoint contains tag. An empty tag cuts off all clients.
	Disconnect func(tag string)
	// OnLoop sets the function that reports a [chaos.PacedLoop]. The body must call it before it starts the code under test.
	OnLoop func(report func(error))
}

// ProcessLabel is the key of the pprof label that identifies the simulated process to which a goroutine belongs.
const ProcessLabel = "process"

// CrashLabels returns a context with pprof labels for the goroutines of a promise's run. If one of them panics, the harness cannot print
// anything, but Go prints the goroutine's labels. So a label carries the advice to set Chaos.Isolate. A function that time.AfterFunc runs
// has no labels.
func CrashLabels(isolated bool) context.Context {
	if isolated {
		return context.Background()
	}
	return pprof.WithLabels(context.Background(), pprof.Labels("after a crash", "set Chaos.Isolate to get the story and the table"))
}
