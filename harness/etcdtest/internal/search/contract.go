package search

import "github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"

// ForContract is Chaos for package contract. Package etcdtest sets it, and so exports nothing for that package's sake. Its type is
//
//	func(*testing.T, etcdtest.Options, Promise, func(*testing.T, *etcdtest.Cluster, Controls)) Report
//
// The function fails the subtest of a failed run, but prints no story and no summary.
var ForContract any

// Promise is how the search for a promise differs from Chaos.
type Promise struct {
	// Tries reports whether a kind of fault is worth trying.
	Tries func(fault string) bool
	// Excuse returns why a run with a problem does not count as failed, or "".
	Excuse func(chaos.Problem) string
	// Spins are the functions in which earlier runs have looped without a pause. The search adds to them.
	Spins *[]string
	// Profile is shared by the promises of a test. The first search makes the survey.
	Profile *chaos.Profile
}

// Controls is what a run of a promise can do beyond a user's test.
type Controls struct {
	Chaos *chaos.Run
	// Profile is not Surveyed if this run is the survey.
	Profile chaos.Profile
	// Disconnect cuts off for good the clients whose first endpoint has a tag.
	Disconnect func(tag string)
}

// ProcessLabel is the profiler label that has the tag of a goroutine's process.
const ProcessLabel = "process"
