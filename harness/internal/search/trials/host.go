package trials

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Host connects a series of trials to the command that runs it. R is the type of its results.
type Host[R any] struct {
	// Workers is how many runs the command executes in parallel. The series owns one of these workers, and borrows the others.
	Workers int
	// Borrow blocks until another worker is free, or ctx ends.
	Borrow func(ctx context.Context) (release func(), err error)
	// Crashes holds, by schedule, the verdicts of trials that crashed an earlier harness process. Those trials are not run again.
	Crashes map[string]record.Verdict
	// StopsAt, if not nil, reports whether a trial's failure ends the series.
	StopsAt func(failure record.Verdict) bool
	// TrialBegan, if not nil, is called before each run of a trial, unless several may run at once.
	TrialBegan func(schedule string)
	// RunEnded is called after each run of the series.
	RunEnded func()
	// Checkpoint receives the result so far, which is reported if the process is killed before the series ends.
	Checkpoint func(R)
}
