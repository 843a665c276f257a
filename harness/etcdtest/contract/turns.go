package contract

import (
	"testing"
	"time"
)

// The scripted runs of all promises come before any search, yet each promise is a single subtest that contains both. So all subtests stay
// open at once, and take turns.

// subtest is a Go subtest that can pause between its runs. Only one subtest is active at a time.
type subtest struct {
	resume chan struct{}
	paused chan struct{} // receives a value at each pause, and is closed when the subtest ends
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

// giveTurn resumes the subtest with a turn that lasts until the given time, and blocks until it pauses or ends. It returns false if the
// subtest has ended.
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

// finishSubtests gives turns to the open subtests until all have ended. Each gets an equal share of the time until deadline. Time that some
// leave unused is shared among the rest in further rounds.
func finishSubtests(open []*subtest, deadline time.Time) {
	for len(open) > 0 {
		var unfinished []*subtest
		for i, s := range open {
			// Keep one extra share of the time for printing the results.
			share := time.Until(deadline) / time.Duration(len(open)-i+1)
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
