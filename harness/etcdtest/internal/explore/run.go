package explore

import (
	"fmt"
	"slices"
	"sync"
)

// Run is one execution of a test's body under a plan. Its methods are safe for concurrent use.
type Run struct {
	plan     Plan
	faults   []Fault
	maxSteps int

	mu      sync.Mutex // guards the fields below, and all races, callers and calls; never held while blocking
	cursor  cursor
	callers map[string]*caller // by their label
	race    *race              // nil outside Race
	events  []event
	faulted bool
	leases  []lease

	watchers watchers

	gaps      map[Gap]string
	requests  []string // the method and keys of each step
	quietStep *event   // the last step; nil once etcd has answered a stream or another caller
	reached   bool
	finished  bool
}

// NewRun returns a run that follows plan. It explores the given faults and other orders of requests only during its first maxSteps steps.
func NewRun(plan Plan, faults []Fault, maxSteps int) *Run {
	return &Run{
		plan: plan, faults: faults, maxSteps: maxSteps, cursor: cursor{remaining: plan},
		callers: map[string]*caller{}, gaps: map[Gap]string{},
	}
}

func (r *Run) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// Deviates reports whether the plan has any deviation.
func (r *Run) Deviates() bool { return len(r.plan) > 0 }

// Faulted reports whether a fault has happened so far.
func (r *Run) Faulted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.faulted
}

// Steps returns the number of steps so far.
func (r *Run) Steps() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cursor.steps
}

// CheckPlan returns an error if the finished run did not make all of the deviations in its plan.
func (r *Run) CheckPlan() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.cursor.remaining) == 0 {
		return nil
	}
	return fmt.Errorf("the run left its plan before %s: the callers did not repeat the requests of the run that found it, "+
		"as happens with random pauses, the order of a map, or changed code",
		r.cursor.remaining[:1])
}

// FurtherPlans returns the plans to explore next. Each is the run's plan plus one deviation that the run could have made after its last
// one.
func (r *Run) FurtherPlans() []Plan {
	r.mu.Lock()
	defer r.mu.Unlock()
	var plans []Plan
	for _, d := range r.cursor.further {
		if d.Step <= r.maxSteps {
			d.requests = r.requests
			plans = append(plans, append(slices.Clip(r.plan), d))
		}
	}
	return plans
}
