package delivery

import (
	"slices"
	"time"
)

// Life is one simulated process of a Go manager that the harness restarts, as a supervisor would. The harness samples the process's view
// from Ready, when its start function returned, until Ended. Ready and Ended are [Never] until those events happen.
type Life struct{ Began, Ready, Ended time.Duration }

// BlockedAfter is how long a call of a getter must last to count as blocked.
const BlockedAfter = time.Second

// BlockedCall is a call of a getter that has lasted at least [BlockedAfter]. To is [Never] if the call has not returned.
type BlockedCall struct{ From, To time.Duration }

// RecordBlockedGetter adds a call to l.BlockedGetters, or sets the end of the call that began at the same time.
func (l *Log) RecordBlockedGetter(from, to time.Duration) {
	if i := slices.IndexFunc(l.BlockedGetters, func(c BlockedCall) bool { return c.From == from }); i >= 0 {
		l.BlockedGetters[i].To = min(l.BlockedGetters[i].To, to)
		return
	}
	l.BlockedGetters = append(l.BlockedGetters, BlockedCall{from, to})
}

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
