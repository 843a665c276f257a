package objects

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/record"
)

// An object that looks wrong may just be waiting in the controller's work queue. So before judging, a run stops the user's workload and
// lets that queue drain.

const (
	// pause is how long the controller must make no progress before the run ends, if no object looks wrong.
	pause = 3 * time.Second
	// IdleTime is how long the controller must make no progress before its queue is considered empty.
	IdleTime = 25 * time.Second
	// RetryTime is how long a correct controller may wait before it retries an object. Many controllers retry after a minute.
	RetryTime = 65 * time.Second
	// DrainTimeout limits the wait for the queue to drain, since a controller may keep creating work for itself forever.
	DrainTimeout = 2 * time.Minute
)

// family tracks the progress of a top-level object and all of its descendants.
type family struct {
	// progress is the time of the last write that did something new. Repeated writes do not count, such as a heartbeat, a status that
	// cycles, or the replacement of a child.
	progress time.Duration
	// seen holds the changes made since another client last edited the top-level object.
	seen map[change]bool
	// size is the number of objects that have not been deleted, and maxSize the highest so far.
	size, maxSize int
}

// change identifies a write for the purpose of detecting repeats. Two writes with an equal change count as the same.
type change struct{ did, resource, status, finalizers string }

// noteProgress updates the progress times for a write to o. It must be called before noteStatus, which overwrites the content that isEdit
// compares with.
func (s *Set) noteProgress(o *object, w write) {
	if w.Did == audit.Found || w.At > s.end {
		return
	}
	f, c := &o.root.family, change{w.Did, w.Resource, w.Status, w.Finalizers}
	if f.seen == nil || o == o.root && o.isEdit(w) {
		f.seen = map[change]bool{}
	}
	if w.Did == audit.Created && w.UID != "" {
		f.size++
	} else if w.Did == audit.Deleted {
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

// lastProgressFor returns when the controller last did work that could have kept o waiting in its queue. It ignores additional children
// under top-level objects of other resources, since a resource such as CronJob adds children forever.
func (s *Set) lastProgressFor(o *object) time.Duration {
	return max(s.lastSharedProgress(), s.growth[o.root.Resource])
}

// lastSharedProgress returns the latest of three times that delay objects of every resource: a replica's last new kind of write, the end of
// the last fault, and the last change of leader.
func (s *Set) lastSharedProgress() time.Duration {
	return slices.Max(append([]time.Duration{s.progress, s.lastHeal}, s.takeovers...))
}

const backlogRemains = "the controller had not worked off its backlog"

// hasBacklog reports whether the controller was still busy at the end of the run, and had not yet written to some parent. The search for
// missing children can overlook such a parent: if the controller first fills in defaults in each spec, no parent with the original spec
// ever has children.
func (s *Set) hasBacklog() bool {
	parents := map[string]bool{} // the resources of which some object has children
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

// whyUnsettled returns a reason why the controller may not have finished with o at the given time, or "" if it had finished.
func (s *Set) whyUnsettled(o *object, at time.Duration) string {
	switch {
	case s.end-s.lastProgressFor(o) < IdleTime:
		return backlogRemains
	case at-min(o.root.progress, at) < RetryTime:
		return "the controller may still retry"
	}
	return ""
}

// suspect is an object that looks wrong, and may be reported once the controller has finished with it.
type suspect struct {
	*object
	since time.Duration
	// passedBy means that the evidence from comparable objects is complete, so the verdict only has to wait for the controller's retries.
	passedBy bool
}

// YoungestSuspect considers the parents that lack a child or have a failed status, and that a fault may have damaged. It returns the latest
// time at which one of them was created or edited, or false if there are none. The workload must go on past that time, because a parent is
// judged by comparison with younger ones.
func (s *Set) YoungestSuspect() (since time.Duration, ok bool) {
	for _, o := range slices.Concat(s.childless(), s.failing()) {
		if o.since <= s.lastHeal {
			since, ok = max(since, o.since), true
		}
	}
	return since, ok
}

// Drained returns the time at which the objects can be judged, provided that the controller makes no further progress. from is when the
// user's workload stopped.
func (s *Set) Drained(from time.Duration) time.Duration {
	until := min(max(s.lastProgress(), from)+pause, from+IdleTime)
	// Wait for only one failed parent. One is enough for a verdict, and new ones may keep failing until the workload stops.
	failed := slices.DeleteFunc(s.failing(), func(o suspect) bool { return !o.passedBy })
	for _, o := range slices.Concat(s.childless(), failed[:min(len(failed), 1)], s.lingering()) {
		until = max(until, s.lastProgressFor(o.object)+IdleTime)
		if o.passedBy {
			until = max(until, o.root.progress+RetryTime)
		}
	}
	return min(until, from+DrainTimeout)
}

// Stuck returns a few objects with a failed status or a lingering finalizer. They can be judged only after an annotation has made the
// controller reconcile them again.
func (s *Set) Stuck() (stuck []audit.Write) {
	const most = 3 // annotating more objects would fill the controller's queue again
	for _, all := range [][]suspect{s.failing(), s.lingering()} {
		all = slices.DeleteFunc(all, func(o suspect) bool { return !o.passedBy || s.whyUnsettled(o.object, s.end) != "" })
		for _, o := range all[:min(len(all), most)] {
			stuck = append(stuck, o.Write)
		}
	}
	return stuck
}
