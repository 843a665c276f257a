package delivery

import (
	"slices"
	"time"
)

// Life is one simulated process of a Go manager that the harness restarts, as a supervisor would. The harness samples the process's view
// from Ready, when its start function returned, until Ended. Ready and Ended are [Never] until those events happen.
type Life struct{ Began, Ready, Ended time.Duration }

// VisibleSince returns the start time of the process whose view was being sampled at the time at. Earlier deliveries went to other
// processes, so that view cannot show them. The result is [Never] if no process was ready then, and zero for a manager without a
// supervisor.
func (l *Log) VisibleSince(at time.Duration) time.Duration {
	if len(l.Lives) == 0 {
		return 0
	}
	for _, life := range l.Lives {
		if life.Ready <= at && at <= life.Ended {
			return life.Began
		}
	}
	return Never
}

// WasRestarted reports whether the manager was restarted in the interval (after, until].
func (l *Log) WasRestarted(after, until time.Duration) bool {
	if l == nil || len(l.Lives) == 0 {
		return false
	}
	return slices.ContainsFunc(l.Lives[1:], func(life Life) bool { return after < life.Began && life.Began <= until })
}
