package scenario

import "time"

// Hits is what the faults on a Kubernetes controller's writes, parents and cache have done in a run.
type Hits struct {
	List []Hit
	// Omitted counts the targets that the faults had no time for.
	Omitted int
	// InScenario means that the run is a built-in scenario, and no schedule.
	InScenario bool
	// CheckOutput is how the user's check has last failed.
	CheckOutput string
	HasCheck    bool
}

// Hit is what one of those faults has done. Many share a run, so a failure is traced to one by its parent.
type Hit struct {
	// Fault is the fault's name, and Target the kind of write or the resource that it was for.
	Fault, Target string
	// Untested says why it hit nothing. The fields below are zero then.
	Untested string

	At time.Duration
	// Event completes "after ...", and Steps are those of a schedule that has only this fault.
	Event, Steps string
	// Parents has the UIDs of those that it may have harmed.
	Parents []string
	// RefusedCleanup is the kind of the write that it has refused, if a finalizer waited for that; otherwise empty.
	RefusedCleanup string
}
