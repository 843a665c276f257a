package requirement

import "time"

// Hits lists what the faults that target a Kubernetes controller's writes, parent objects and cache have done in a run.
type Hits struct {
	List []Hit
	// Omitted counts the targets that were left out because the run had no time for them.
	Omitted int
	// InScenario is true if the run is a built-in scenario, and false if it is a user's schedule.
	InScenario bool
	// CheckOutput is the output of the most recent failure of the user's --check command.
	CheckOutput string
	HasCheck    bool
}

// Hit describes what one fault did to a Kubernetes controller. A run has many such faults, so a failure is attributed to a Hit by the
// parent object that was damaged.
type Hit struct {
	// Fault is the fault's name. Target is the kind of write, or the resource, that the fault was aimed at.
	Fault, Target string
	// Untested is the reason why the fault hit nothing. If it is set, the fields below are zero.
	Untested string

	At time.Duration
	// Event describes the hit in a phrase that can follow the word "after". Steps is a schedule that injects only this fault.
	Event, Steps string
	// Parents holds the UIDs of the parent objects that the fault may have damaged.
	Parents []string
	// RefusedCleanup is the kind of write that the fault refused, if a finalizer was waiting for that write. Otherwise it is empty.
	RefusedCleanup string
}
