package search

import "github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"

// Status is how a run has ended.
type Status int

const (
	// Filtered means that the flag -run or -skip has left the run out.
	Filtered Status = iota
	Passed
	Failed
	// Excused means that the run has failed because of a flaw that is reported elsewhere, or that the user has accepted.
	Excused
	// Skipped means that the run has tested nothing.
	Skipped
	// OutOfTime means that the deadline of go test has cut the run short.
	OutOfTime
)

// Outcome is what a run has shown. It may come from another process, as JSON.
type Outcome struct {
	Status Status
	// Reason is why the run was skipped or excused. Stalled means that its virtual time stopped advancing.
	Reason  string
	Stalled bool
	// Retryable means that a mutex locked in this run has stopped virtual time, which another seed may avoid.
	Retryable bool
	// Advice is what the user can do about a stalled run. Its first line is the same for all stalls of one kind.
	Advice string
	// NeedsSettings means that the run is skipped because it has passed only with client settings that the user has not chosen.
	NeedsSettings bool
	// Unpruned means that the search must still make the runs that resemble this failed run.
	Unpruned bool
	// Unsafe, if it is not empty, is the reason why no further run should be made in this process.
	Unsafe string
	// Spin lists where the run had busy loops: the lines of loops that were slowed down, and the functions of a loop that stopped virtual
	// time. Spinning is true in the second case.
	Spin     []string
	Spinning bool

	Story     string
	Again     string // the command that repeats the run
	PlanError string // why the run could not follow its plan, or ""
	Faulted   bool
	Injected  bool     // the test has injected a fault
	Missed    []string // the faults of Cluster.Inject that never took effect
	Chaos     chaos.Result
}
