package search

import "github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"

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
