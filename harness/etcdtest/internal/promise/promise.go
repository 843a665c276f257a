// Package promise connects package contract to the search of Chaos, so that etcdtest exports nothing for its sake.
package promise

import (
	"sync"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// Search is a call of Chaos that tests one promise.
type Search struct {
	// Sentence states the promise, and Advice follows a failure.
	Sentence, Advice string
	// Excuse is why a failure would say nothing new. If it is set, a failure leaves the promise untested.
	Excuse string
	// Tries reports whether a kind of fault is worth trying.
	Tries func(fault string) bool

	// Chaos sets these before each run. Disconnect cuts off for good the clients whose first endpoint has a tag.
	Run        *chaos.Run
	Disconnect func(tag string)

	// Chaos sets these as the search goes on.
	Broken   bool
	Faulted  bool   // a run with a fault has reached its end
	Untested string // why the runs show nothing
	Stalled  int    // runs in which the clock has stopped
	Unsafe   string // why no other search should follow
}

var searches sync.Map // by *testing.T

// Attach makes the calls of Chaos in a test report to a search.
func Attach(t *testing.T, s *Search) {
	searches.Store(t, s)
	t.Cleanup(func() { searches.Delete(t) })
}

// Of returns the search of a test, or nil.
func Of(t *testing.T) *Search {
	attached, _ := searches.Load(t)
	s, _ := attached.(*Search)
	return s
}
