package objects

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// An object that is not as it should be may only wait in the controller's queue. So a run ends the work, and lets that queue drain.

const (
	// pause is how long a controller without a suspect must make no progress before the run ends.
	pause = 3 * time.Second
	// IdleTime is how long it must make none to show that it has no backlog.
	IdleTime = 25 * time.Second
	// RetryTime is how long it may leave one object alone. Many controllers retry after a minute.
	RetryTime = 65 * time.Second
	// DrainTimeout limits the wait for a backlog, since a controller may find work of its own forever.
	DrainTimeout = 2 * time.Minute
)

// family is what has happened to an object and its descendants.
type family struct {
	// progress is when a write last did something new. A heartbeat does not, nor a status that cycles, nor the replacement of a child.
	progress time.Duration
	// seen has the writes since another client last edited the root.
	seen map[change]bool
	// size is the number of objects that have not been deleted, and maxSize the highest so far.
	size, maxSize int
}

// change is what tells a new write from a repeated one.
type change struct{ did, resource, status, finalizers string }

// noteProgress notes a write to an object before the object's status does.
func (s *Set) noteProgress(o *object, w write) {
	if w.Did == record.Found || w.At > s.end {
		return
	}
	f, c := &o.root.family, change{w.Did, w.Resource, w.Status, w.Finalizers}
	if f.seen == nil || o == o.root && o.isEdit(w) {
		f.seen = map[change]bool{}
	}
	if w.Did == record.Created && w.UID != "" {
		f.size++
	} else if w.Did == record.Deleted {
		f.size--
	}
	if c.did += fmt.Sprint(w.replica != 0); f.seen[c] && f.size <= f.maxSize {
		return
	}

	switch {
	case w.replica == 0:
	case f.seen[c]:
		s.growth[o.root.Resource] = w.At
	default:
		s.progress = w.At
	}

	f.seen[c] = true
	f.maxSize = max(f.maxSize, f.size)
	f.progress = w.At
}

// LastProgress returns when a replica last did something new, or took over, or a fault ended.
func LastProgress(r *record.Record) time.Duration { return of(r, false).lastProgress() }

func (s *Set) lastProgress() time.Duration {
	last := s.lastSharedProgress()
	for _, at := range s.growth {
		last = max(last, at)
	}

	return last
}

// lastProgressFor returns the last progress that an object may have waited behind. That excludes the growth of other resources, since
// one like CronJob adds children forever.
func (s *Set) lastProgressFor(o *object) time.Duration {
	return max(s.lastSharedProgress(), s.growth[o.root.Resource])
}

// lastSharedProgress returns the last progress that objects of any resource may have waited behind.
func (s *Set) lastSharedProgress() time.Duration {
	return slices.Max(append([]time.Duration{s.progress, s.lastHeal}, s.takeovers...))
}

const backlogRemains = "the controller had not worked off its backlog"

// hasBacklog reports whether the controller was busy to the end, and had not got to some parent. That one is no suspect if the controller
// completes each spec first, since no parent with its spec has children then.
func (s *Set) hasBacklog() bool {
	parents := map[string]bool{} // their resources
	for _, o := range s.all {
		parents[o.Resource] = parents[o.Resource] || len(o.children) > 0
	}
	return slices.ContainsFunc(s.all, func(o *object) bool {
		untouched := o.Foreign && o.last.replica == 0
		if !untouched || !o.found {
			return false
		}

		return parents[o.Resource] && s.end-s.lastProgressFor(o) < pause
	})
}

// whyUnsettled returns why the controller may still have meant to work on an object at an instant, or "" if it was done with it.
func (s *Set) whyUnsettled(o *object, at time.Duration) string {
	switch {
	case s.end-s.lastProgressFor(o) < IdleTime:
		return backlogRemains
	case at-min(o.root.progress, at) < RetryTime:
		return "the controller may still retry"
	}
	return ""
}

// suspect is an object that a search may report, unless the controller still works on it.
type suspect struct {
	*object
	since time.Duration
	// passedBy means that nothing but time is needed to judge it.
	passedBy bool
}

// YoungestSuspect returns since when the last parent has existed that a fault may have harmed; false if there is none. Judging it takes
// younger parents.
func (s *Set) YoungestSuspect() (since time.Duration, ok bool) {
	for _, o := range slices.Concat(s.childless(), s.failing()) {
		if o.since <= s.lastHeal {
			since, ok = max(since, o.since), true
		}
	}
	return since, ok
}

// Drained returns until when a controller must stay as it is before its objects can be judged, if its work has ended at from.
func (s *Set) Drained(from time.Duration) time.Duration {
	until := min(max(s.lastProgress(), from)+pause, from+IdleTime)
	// One failed parent is enough, and their number may grow until the work ends.
	failed := slices.DeleteFunc(s.failing(), func(o suspect) bool { return !o.passedBy })
	for _, o := range slices.Concat(s.childless(), failed[:min(len(failed), 1)], s.lingering()) {
		until = max(until, s.lastProgressFor(o.object)+IdleTime)
		if o.passedBy {
			until = max(until, o.root.progress+RetryTime)
		}
	}
	return min(until, from+DrainTimeout)
}

// Stuck returns some objects that can only be judged once an annotation has made the controller look at them again.
func (s *Set) Stuck() (stuck []record.Deed) {
	const most = 3 // more would be a new backlog
	for _, all := range [][]suspect{s.failing(), s.lingering()} {
		all = slices.DeleteFunc(all, func(o suspect) bool { return !o.passedBy || s.whyUnsettled(o.object, s.end) != "" })
		for _, o := range all[:min(len(all), most)] {
			stuck = append(stuck, o.Deed)
		}
	}
	return stuck
}
