package check

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// This file describes what a run waits for before it moves on. The run passes a [Wait] with its current stage to the checks, and
// each check returns a [Need] for the evidence that it still lacks.

// Stage is a point at which a run changes nothing, and collects evidence.
type Stage int

const (
	StageStart    Stage = iota // the first manager is running, and no fault has begun
	StageUpdate                // the scenario waits for a manager to show an update
	StageValues                // the load is paused, and the scenario waits for all views to be complete
	StageOwner                 // the scenario waits for every lock to have an owner
	StageTakeover              // the locks have owners again
	StageFault                 // a fault stays active
	StageLasting               // the view has become fresh, and must stay fresh
	StageOvertime              // the recovery from a fault may already be decided, but the run can keep observing
	StageEnd                   // all faults are healed
	StageDrain                 // a Kubernetes controller gets no new work, and finishes what it has
	StageRecovery              // the fault of a trial has ended
)

// Wait describes one period that a run spends in a [Stage].
type Wait struct {
	Stage Stage
	// From is when the wait began. For [StageUpdate], it is the earliest instant at which the view may count as late.
	From time.Duration
	// Cluster is the cluster that the wait concerns. If it is empty, the wait concerns all clusters.
	Cluster string
	// Manager is the number of the manager that must show the update in stage [StageUpdate], or that must lose its lock in stage
	// [StageTakeover]. Zero means none.
	Manager int
	// Fault is the fault that the scenario is testing, and Active is when it took effect. Both are zero if there is no such fault.
	Fault  record.Fault
	Active time.Duration
	// Until is the time at which a wait in stage [StageLasting] stops following a view that keeps stalling. If it is zero, the wait lasts
	// until the verdict is certain.
	Until time.Duration
	// Measures means that the wait is a part of a measurement, so its length depends neither on the user's limit nor on whether
	// the fault is still active.
	Measures bool
}

// Need is evidence that a check still lacks.
type Need struct {
	Check string
	// What describes the missing evidence, in a phrase that can follow "it waits for".
	What string
	// Until is when the check stops waiting, and judges the evidence that it has.
	Until time.Duration
	// Untested describes what the run has not tested if the evidence does not arrive in time. If it is empty, the absence of the evidence
	// is itself a result.
	Untested string
	// Starved is how long the control client has had no response without a fault that explains it. If the wait then times out, a scheduling
	// delay of the machine is blamed.
	Starved time.Duration
	// Always means that the run waits for this need even if a check has already failed. Fixed implies Always, and also means that no later
	// event can shorten the wait.
	Always, Fixed bool
}

// LastNeed returns the need with the latest deadline. pending is false if no deadline is later than now.
func LastNeed(needs []Need, now time.Duration) (last Need, pending bool) {
	last.Until = now
	for _, n := range needs {
		if n.Until > last.Until {
			last, pending = n, true
		}
	}
	return last, pending
}

// NextLook returns when to evaluate the checks again. That is normally after interval, or at the last deadline if that is sooner. It is
// never before the deadline of a Fixed need, since nothing can shorten that wait.
func NextLook(needs []Need, now, interval time.Duration) time.Duration {
	last, _ := LastNeed(needs, now)
	next := min(now+interval, last.Until)
	for _, n := range needs {
		if n.Fixed {
			next = max(next, n.Until)
		}
	}
	return next
}
