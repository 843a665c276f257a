// Package evidence describes what a run waits for. A run names the stage that it is in, and each check answers with what it still needs.
package evidence

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Stage is a point at which a run changes nothing, and collects evidence.
type Stage int

const (
	Start    Stage = iota // the first manager is running, and no fault has begun
	Update                // the scenario waits for a manager to show an update
	Values                // the load is paused, and the scenario waits for all views to be complete
	Owner                 // the scenario waits for every lock to have an owner
	Takeover              // the locks have owners again
	Fault                 // a fault stays active
	Lasting               // the view has been fresh, and has to stay so
	Overtime              // the verdict on a change may be in, and the run could go on
	End                   // all faults are healed
	Drain                 // a controller gets no more work
	Recovery              // the fault of a trial has ended
)

// Wait is one stay of a run in a stage.
type Wait struct {
	Stage Stage
	// From is when the wait began. For [Update], it is the earliest instant at which the view may count as late.
	From time.Duration
	// Cluster is the cluster that the wait is about; empty: all of them.
	Cluster string
	// Manager is the number of the manager that is to show the [Update], or that is to lose its lock in a [Takeover]; zero: none.
	Manager int
	// Fault is the fault that the scenario is testing, and Active is when it took effect. Zero: there is none.
	Fault  record.Fault
	Active time.Duration
	// Until is how long a [Lasting] wait follows a view that keeps stalling. Zero: until the verdict is certain.
	Until time.Duration
}

// Need is evidence that a check still lacks.
type Need struct {
	// Check is the name of the check, and What completes "it waits for".
	Check, What string
	// Until is when the check stops waiting, and judges what there is.
	Until time.Duration
	// Untested says what the run has not tested if time runs out. Empty: the lack is evidence too.
	Untested string
	// Starved is how long the control client has had no answer, if no fault explains that. When time runs out, the machine has stalled.
	Starved time.Duration
	// Always means that the run waits even if a check has failed. Fixed implies that, and that no later event can shorten the wait.
	Always, Fixed bool
}

// Last returns the need with the latest deadline; false if all deadlines have come by now.
func Last(needs []Need, now time.Duration) (last Need, pending bool) {
	last.Until = now
	for _, n := range needs {
		if n.Until > last.Until {
			last, pending = n, true
		}
	}
	return last, pending
}

// NextLook returns when to ask the checks again: after an interval, but not before the fixed needs are over, nor after the last deadline.
func NextLook(needs []Need, now, interval time.Duration) time.Duration {
	last, _ := Last(needs, now)
	next := min(now+interval, last.Until)
	for _, n := range needs {
		if n.Fixed {
			next = max(next, n.Until)
		}
	}
	return next
}
