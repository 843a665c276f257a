package contract

import (
	"testing"
	"time"
)

// All scripted runs come before any search, yet a promise is one subtest with both. So the subtests stay open, and take turns.

// subtest is one that can pause between its runs. Only one runs at a time.
type subtest struct {
	resume chan struct{}
	paused chan struct{} // is closed when it has ended
	until  time.Time     // the end of its turn
}

// openSubtest returns a subtest that waits for its first turn, or nil if a flag leaves it out.
func openSubtest(t *testing.T, name string, test func(*testing.T, *subtest)) *subtest {
	s := &subtest{resume: make(chan struct{}), paused: make(chan struct{})}
	go func() {
		defer close(s.paused)
		t.Run(name, func(t *testing.T) {
			s.pause()
			test(t, s)
		})
	}()

	if _, isOpen := <-s.paused; !isOpen {
		return nil
	}
	return s
}

// giveTurn blocks until the subtest pauses or ends. It reports whether that is still open.
func (s *subtest) giveTurn(until time.Time) bool {
	s.until = until
	s.resume <- struct{}{}
	_, isOpen := <-s.paused
	return isOpen
}

// pause blocks until the next turn.
func (s *subtest) pause() {
	s.paused <- struct{}{}
	<-s.resume
}

// yield pauses if this turn is over.
func (s *subtest) yield() {
	if time.Now().After(s.until) {
		s.pause()
	}
}

// finishSubtests runs them to their ends. Each gets an equal share of the time until a deadline, and then of what the others have left.
func finishSubtests(open []*subtest, deadline time.Time) {
	for len(open) > 0 {
		var unfinished []*subtest
		for i, s := range open {
			share := time.Until(deadline) / time.Duration(len(open)-i+1) // the last share is for the reports
			if s.giveTurn(time.Now().Add(share)) {
				unfinished = append(unfinished, s)
			}
		}
		open = unfinished
	}
}

// deadlineOf returns when the turns end. It is a variable so that a test can make them short.
var deadlineOf = func(t *testing.T) time.Time {
	if deadline, ok := t.Deadline(); ok {
		return deadline
	}
	return time.Now().AddDate(1, 0, 0)
}
