package point

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/pingcap/failpoint"
)

// This file switches the pingcap/failpoint failpoints in a manager's own code; see [EnableInClient]. These failpoints are global to the
// process, unlike the harness's failpoints, which belong to one run.

// ErrNotEvaluated means that no code evaluated a failpoint while it was on.
var ErrNotEvaluated = errors.New("never evaluated while it was on; check its path, and run failpoint-ctl enable before you build")

// ErrCannotTell means that it is unknown whether any code evaluated a failpoint.
var ErrCannotTell = errors.New("this version of github.com/pingcap/failpoint does not show it")

// stack holds the overlapping settings of one failpoint. A setting is a string of failpoint terms, such as "return(1)".
type stack struct {
	original string    // the terms before the first Enable; empty if the failpoint was off
	enabled  []*string // the terms of each Enable that is not yet restored; the last is active
	markers  []*int    // the count of each marker term that was active; see enableMarked
}

var (
	mu     sync.Mutex
	stacks = map[string]*stack{} // by path
)

// EnableInClient sets the terms of the failpoint at path until restore is called. If calls for one path overlap, the latest terms that have
// not been restored are active. The last restore puts the original terms back. It returns [ErrNotEvaluated] if no code evaluated the
// failpoint in the meantime, or [ErrCannotTell] if that is unknown.
func EnableInClient(path, terms string) (restore func() error, err error) {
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
	case i < len(s.enabled): // the terms of a later Enable stay active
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

// LeaveBubble must be called after a synctest bubble has ended. It sets each failpoint that [EnableInClient] has touched again, because
// failpoint.Enable makes a channel that failpoint.Disable reads. If that channel belonged to the bubble, a test's own call of Disable would
// crash the process.
func LeaveBubble() {
	mu.Lock()
	defer mu.Unlock()

	for path, s := range stacks {
		terms := currentTerms(path)
		if len(s.enabled) > 0 { // the bubble ended without calling restore
			terms = s.original
		}
		_ = set(path, "off") // replaces the bubble's channel
		_ = set(path, terms) // cannot fail, since the library has accepted these terms before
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
