package delivery

import (
	"slices"
	"time"
)

// Life is one process of Go code under a supervisor. Its view is sampled from Ready, when its start returned, until Ended. Both are Never
// until that has happened.
type Life struct{ Began, Ready, Ended time.Duration }

// VisibleSince returns the instant since which deliveries have gone to the process whose view is sampled at an instant. It is Never while
// there is no such process, and zero for a client without a supervisor.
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

// WasRestarted reports whether a successor of the first process began after one instant, and no later than another.
func (l *Log) WasRestarted(after, until time.Duration) bool {
	if l == nil || len(l.Lives) == 0 {
		return false
	}
	return slices.ContainsFunc(l.Lives[1:], func(life Life) bool { return after < life.Began && life.Began <= until })
}
