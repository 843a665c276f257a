package search

import "github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"

// Status is how a run has ended.
type Status int

const (
	// Filtered means that the flag -run or -skip has left it out.
	Filtered Status = iota
	Passed
	Failed
	// Excused means that it has failed for a flaw that is reported elsewhere, or accepted.
	Excused
	// Skipped means that it has tested nothing.
	Skipped
	// OutOfTime means that the deadline of the test has cut it short.
	OutOfTime
)

// Outcome is what a run has shown. It may come from another process, as JSON.
type Outcome struct {
	Status Status
	// Reason is why it was skipped or excused. Stalled means that its clock has stopped.
	Reason  string
	Stalled bool
	// Retryable means that a mutex of its own has stopped the clock, which another seed may avoid.
	Retryable bool
	// Advice is what to do about the stall of a promise's run. Its first line is the same for all stalls of a kind.
	Advice string
	// Unpruned means that the runs that are like this failed one must still be made.
	Unpruned bool
	// Unsafe is why no other run should follow it.
	Unsafe string
	// Spin is where its code has looped without a pause: the lines of paced loops, and the functions of a loop that has stopped its clock.
	// Spinning means that it had the latter.
	Spin     []string
	Spinning bool

	Story     string
	Again     string // the command that repeats it
	PlanError string // why it could not follow its plan
	Faulted   bool
	Injected  bool     // the test has injected a fault
	Missed    []string // the injected faults that have not hit
	Chaos     chaos.Result
}
