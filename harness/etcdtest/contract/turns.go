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

// beginSubtest runs a subtest until it first yields. It returns nil if it has ended instead.
func beginSubtest(t *testing.T, name string, test func(t *testing.T, yield func())) *subtest {
	s := &subtest{resume: make(chan struct{}), paused: make(chan struct{})}
	go func() {
		defer close(s.paused)
		t.Run(name, func(t *testing.T) { test(t, s.yield) })
	}()

	if _, isOpen := <-s.paused; !isOpen {
		return nil
	}
	return s
}

// yield blocks until the next turn, if this one is over.
func (s *subtest) yield() {
	if time.Now().After(s.until) {
		s.paused <- struct{}{}
		<-s.resume
	}
}

// finishSubtests runs them to their ends. Each gets an equal share of the time until a deadline, and then of what the others have left.
func finishSubtests(open []*subtest, deadline time.Time) {
	for len(open) > 0 {
		var unfinished []*subtest
		for i, s := range open {
			share := time.Until(deadline) / time.Duration(len(open)-i+1) // the last share is for the reports
			s.until = time.Now().Add(share)
			s.resume <- struct{}{}
			if _, isOpen := <-s.paused; isOpen {
				unfinished = append(unfinished, s)
			}
		}
		open = unfinished
	}
}
