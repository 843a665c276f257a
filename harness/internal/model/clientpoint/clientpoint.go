// Package clientpoint switches the failpoints in a client's own code. Unlike the fault points of a world, they belong to the whole process.
package clientpoint

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/pingcap/failpoint"
)

// ErrNotEvaluated means that no code evaluated a failpoint while it was on.
var ErrNotEvaluated = errors.New("never evaluated while it was on; check its path, and run failpoint-ctl enable before you build")

// ErrCannotTell means that it is unknown whether any code evaluated a failpoint.
var ErrCannotTell = errors.New("this version of github.com/pingcap/failpoint does not show it")

// stack holds the terms of one failpoint.
type stack struct {
	original string    // the terms before the first Enable; empty: it was off
	enabled  []*string // the last are in force
	markers  []*int    // the count of each marker that has been in force
}

var (
	mu     sync.Mutex
	stacks = map[string]*stack{} // by path
)

// Enable puts terms in force until restore is called. If calls for a path overlap, the latest terms that remain are in force. After the
// last restore, the failpoint has its original terms again. That restore returns [ErrNotEvaluated] if none of the terms was evaluated,
// or [ErrCannotTell].
func Enable(path, terms string) (restore func() error, err error) {
	mu.Lock()
	defer mu.Unlock()

	s := stacks[path]
	if s == nil || len(s.enabled) == 0 {
		s = &stack{original: currentTerms(path)}
	}
	if err := s.enable(path, terms); err != nil {
		return nil, err
	}

	s.enabled = append(s.enabled, &terms)
	stacks[path] = s
	return func() error { return s.remove(path, &terms) }, nil
}

func (s *stack) enable(path, terms string) error {
	count, err := enableMarked(path, terms)
	if err != nil {
		return fmt.Errorf("enable %s: %w", terms, err)
	}

	s.markers = append(s.markers, count)
	return nil
}

func (s *stack) remove(path string, terms *string) error {
	mu.Lock()
	defer mu.Unlock()

	i := slices.Index(s.enabled, terms)
	if i < 0 {
		return nil
	}
	s.enabled = slices.Delete(s.enabled, i, i+1)

	switch {
	case i < len(s.enabled): // later terms are in force
		return nil
	case i > 0:
		return s.enable(path, *s.enabled[i-1])
	}

	if err := set(path, s.original); err != nil {
		return err
	}
	if slices.Contains(s.markers, nil) {
		return ErrCannotTell
	}
	if !slices.ContainsFunc(s.markers, func(count *int) bool { return *count == 0 }) {
		return ErrNotEvaluated
	}
	return nil
}

// LeaveBubble sets the failpoints that were switched once more, after a synctest bubble has ended. failpoint.Enable
// makes a channel that failpoint.Disable reads. If that channel belonged to the bubble, a test's own Disable would crash the process.
func LeaveBubble() {
	mu.Lock()
	defer mu.Unlock()

	for path, s := range stacks {
		terms := currentTerms(path)
		if len(s.enabled) > 0 { // the bubble was abandoned
			terms = s.original
		}
		_ = set(path, "off") // replaces the channel
		_ = set(path, terms) // the library has accepted them before
	}
	clear(stacks)
}

// currentTerms returns the terms of a failpoint; empty if it is off.
func currentTerms(path string) string {
	terms, _ := failpoint.Status(path)
	return terms
}

// set enables a failpoint, or disables it if terms is empty.
func set(path, terms string) error {
	if terms == "" {
		return failpoint.Disable(path)
	}
	return failpoint.Enable(path, terms)
}
