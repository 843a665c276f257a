package search

import (
	"context"
	"runtime/pprof"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// Controls is what a run of a promise can do beyond a user's test.
type Controls struct {
	Chaos    *chaos.Run
	Observer *chaos.Observer
	// Profile is not Surveyed if this run is the survey.
	Profile chaos.Profile
	// Disconnect cuts off for good the clients whose first endpoint has a tag.
	Disconnect func(tag string)
	// OnLoop sets the function that reports a [chaos.PacedLoop]. The body must call it before it starts the code under test.
	OnLoop func(report func(error))
}

// ProcessLabel is the profiler label that has the tag of a goroutine's process.
const ProcessLabel = "process"

// CrashLabels returns the profiler labels for the goroutines of a promise's run. Nothing of ours runs after a panic in the background, but
// Go prints the labels of its goroutine. The function of a timer has none.
func CrashLabels(isolated bool) context.Context {
	if isolated {
		return context.Background()
	}
	return pprof.WithLabels(context.Background(), pprof.Labels("after a crash", "set Chaos.Isolate to get the story and the table"))
}
