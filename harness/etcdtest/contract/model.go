package contract

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// Each kind of component has a model, which follows the component and checks its invariants throughout every run. This file has the code
// that the models share.

// lookInterval is how often a model checks the component. It is slightly less than 100 ms, so that the checks do not coincide with the
// component's timers, when a change may be half done.
const lookInterval = 100*time.Millisecond - 7*time.Nanosecond

// violate records that err breaks the given promise, unless err is nil or the promise is waived. If the run is testing another promise, it
// continues.
func (r *run) violate(promise string, err error) {
	if err == nil || r.waives(promise) {
		return
	}
	switch {
	case r.remarkInEpilogue(promise, err.Error()):
	case promise == r.promise:
		r.noteProblem(err)
	default:
		r.observer.NoteViolation(promise, r.problemOf(err))
	}
}

// giveOnlyNotes ends the part of the run that can fail. From now on, a failure of any promise only adds a note to the results. The note
// begins with condition, such as "after a restart".
func (r *run) giveOnlyNotes(condition string) {
	r.mu.Lock()
	r.epilogue = condition
	r.mu.Unlock()
	r.observer.NoteEpilogue(chaos.Remark{Promise: r.promise, Text: condition})
}

// remarkInEpilogue reports whether giveOnlyNotes has been called. If so, it turns the first problem of each promise into a note, and drops
// later ones.
func (r *run) remarkInEpilogue(promise, problem string) bool {
	r.mu.Lock()
	condition := r.epilogue
	isFirst := condition != "" && !slices.Contains(r.remarked, promise)
	if isFirst {
		r.remarked = append(r.remarked, promise)
	}
	r.mu.Unlock()

	if isFirst {
		r.remark(promise, "%s, %s", condition, problem)
	}
	return condition != ""
}

// limit adds a caveat to a promise's row in the table of results, which says what the test could not check.
func (r *run) limit(promise, text string) {
	r.observer.NoteRemark(chaos.Remark{Promise: promise, Text: text, IsLimit: true})
}

// remark adds a note about a promise to the table of results. A note does not fail the test.
func (r *run) remark(promise, format string, args ...any) {
	r.observer.NoteRemark(chaos.Remark{Promise: promise, Text: fmt.Sprintf(format, args...)})
}

// every calls look in the background until the body of the run has returned.
func (r *run) every(interval time.Duration, look func()) {
	go func() {
		defer r.recoverPanic()
		for tick := time.Tick(interval); ; {
			select {
			case <-tick:
				look()
			case <-r.over:
				return
			}
		}
	}()
}

// poll calls look periodically, for a look that calls into the component. Such a call may block on a mutex that the component holds during
// a fault, which stops virtual time. Once that has happened in any run, poll does nothing except in the runs of the given promises, which
// need look.
func (r *run) poll(look func(), promises ...string) {
	if !r.profile.StopsClock || slices.Contains(promises, r.promise) {
		r.every(lookInterval, look)
		return
	}
	for _, promise := range promises {
		r.limit(promise, "checked only in its own runs, since a mutex has stopped the clock")
	}
}

// term tracks the periods in which an instance is the leader, holds the lock, or is registered.
type term struct {
	count  int // how many terms have begun
	active bool
	// wanted is when the instance began to wait for its latest term.
	wanted, began, ended time.Time
}

// update records whether the instance is in a term now, and reports whether that has changed since the last call.
func (t *term) update(active bool) (changed bool) {
	if active == t.active {
		return false
	}

	t.active = active
	if active {
		t.count++
		t.wanted = t.ended
		t.began = time.Now()
	} else {
		t.ended = time.Now()
	}
	return true
}

func (t *term) length() time.Duration { return time.Since(t.began).Round(time.Millisecond) }

// isExposed reports whether a fault may have affected the latest term of an instance. That is so if a fault reached the instance during the
// term, while it waited for the term, or up to two TTLs and 15 s before that.
func (i *instance) isExposed() bool {
	aftermath := 2*i.run.TTL + 15*time.Second
	return i.run.observer.LastFault(i.number).After(i.term.wanted.Add(-aftermath))
}

// surveyTime is how long to observe an instance without faults. It is long enough for a lease that is never renewed to expire.
func (r *run) surveyTime() time.Duration { return max(r.offeredTTL, longestLease) + 30*time.Second }

// remarkOnLease adds a note to the results if the TTL of the component's lease differs from Process.TTL. lease is zero if the component has
// none.
func (r *run) remarkOnLease(promise string, lease time.Duration) {
	followed := r.forLease(lease).TTL
	if lease > followed {
		r.remark(promise, "its lease lasts %v, but faults and waits allow for only %v: set Options.TTL", lease, followed)
	} else if lease != 0 && lease != r.offeredTTL {
		r.remark(promise, "its lease lasts %v, although p.TTL is %v; faults and waits allow for %v", lease, r.offeredTTL, followed)
	}
}

// leaseFits returns an error if the user has set Options.TTL, and lease is more than twice as long.
func (r *run) leaseFits(lease time.Duration) error {
	if r.explicit.TTL != 0 && lease > 2*r.explicit.TTL {
		return failure(checkLease, "the lease on its key lasts %v, more than twice Options.TTL of %v", lease, r.explicit.TTL)
	}
	return nil
}
