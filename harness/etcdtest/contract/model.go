package contract

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// Each kind of component has a model, which checks its invariants throughout every run. This file has what the models share.

// lookInterval is off the beat of the component's timers, at whose instants a change may be half done.
const lookInterval = 100*time.Millisecond - 7*time.Nanosecond

// violate breaks the promise that an invariant belongs to, unless err is nil. The run of another promise goes on.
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

// giveOnlyNotes ends the test of the promise. From now on, a failure of any promise gives only a note that begins with a condition.
func (r *run) giveOnlyNotes(condition string) {
	r.mu.Lock()
	r.epilogue = condition
	r.mu.Unlock()
	r.observer.NoteEpilogue(chaos.Remark{Promise: r.promise, Text: condition})
}

// remarkInEpilogue turns a promise's first failure after giveOnlyNotes into a note. It returns false before that call.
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

// limit adds to a promise's row how far it was checked.
func (r *run) limit(promise, text string) {
	r.observer.NoteRemark(chaos.Remark{Promise: promise, Text: text, IsLimit: true})
}

// remark adds a row to the table that fails nothing.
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

// poll is every for a look that calls the adapter's function. That may wait for a mutex which the component holds during a fault, and so
// stop the clock. Once it has stopped, only the runs of the invariants' own promises take that risk.
func (r *run) poll(look func(), promises ...string) {
	if !r.profile.StopsClock || slices.Contains(promises, r.promise) {
		r.every(lookInterval, look)
		return
	}
	for _, promise := range promises {
		r.limit(promise, "checked only in its own runs, since a mutex has stopped the clock")
	}
}

// term follows the times in which an instance is the winner, or is registered.
type term struct {
	count  int // so far
	active bool
	// wanted is when the instance began to wait for its latest term.
	wanted, began, ended time.Time
}

// update reports whether a term has begun or ended since the last call.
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

// isExposed reports whether a fault may have affected the latest term of an instance: it has reached the instance during that term, the
// wait for it, or shortly before.
func (i *instance) isExposed() bool {
	aftermath := 2*i.run.TTL + 15*time.Second
	return i.run.observer.LastFault(i.number).After(i.term.wanted.Add(-aftermath))
}

// surveyTime is how long a survey follows one instance. It outlasts a lease that is not renewed.
func (r *run) surveyTime() time.Duration { return max(r.offeredTTL, longestLease) + 30*time.Second }

// remarkOnLease notes if the lease on the component's key, which may be zero, is not what it was offered.
func (r *run) remarkOnLease(promise string, lease time.Duration) {
	followed := r.forLease(lease).TTL
	if lease > followed {
		r.remark(promise, "its lease lasts %v, but faults and waits allow for only %v: set Options.TTL", lease, followed)
	} else if lease != 0 && lease != r.offeredTTL {
		r.remark(promise, "its lease lasts %v, although p.TTL is %v; faults and waits allow for %v", lease, r.offeredTTL, followed)
	}
}

// leaseFits fails if a lease is far longer than the test has said.
func (r *run) leaseFits(lease time.Duration) error {
	if r.explicit.TTL != 0 && lease > 2*r.explicit.TTL {
		return failure(checkLease, "the lease on its key lasts %v, more than twice Options.TTL of %v", lease, r.explicit.TTL)
	}
	return nil
}
