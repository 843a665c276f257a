package explore

import (
	"context"
	"slices"
	"syscall"
	"time"
)

// The virtual clock advances a little between steps. Otherwise keys and versions that the code under test derives from the time would
// collide.
const (
	// tick is the virtual time between two steps. Common timer durations are multiples of it, so a caller's timer fires at a moment when
	// the race wakes up too. That matters if the caller then blocks on a mutex, which stops the virtual clock: a sleeping race would never
	// wake up to serve the mutex's holder.
	tick = 10 * time.Microsecond
	// startTicks is the number of ticks between the starts of two callers.
	startTicks = 100
	// unexploredTime is the time between steps once the run has passed maxSteps. It is longer than a tick, so that a lease can expire even
	// while a caller polls for that in a tight loop.
	unexploredTime = 10 * time.Millisecond
)

// stepTime returns how much time passes before the next step.
func (r *race) stepTime() time.Duration {
	if r.run.Steps() > r.run.maxSteps {
		return unexploredTime
	}
	return tick
}

// pause blocks until all goroutines are idle, and then lets d of virtual time pass. It returns false without letting time pass if a
// goroutine is blocked on a mutex, which stops the clock, or if a waiting request would use up more than half of its timeout.
func (r *race) pause(d time.Duration) bool {
	if !r.settle() {
		r.run.locked(func() { r.run.noteGap(Mutex, r.waiting...) })
		starveWaiters()
		return false
	}

	urgent := false
	r.run.locked(func() {
		urgent = slices.ContainsFunc(r.waiting, func(c *call) bool { return !c.due.IsZero() && time.Until(c.due) < d })
	})
	if urgent {
		return false
	}
	time.Sleep(d)
	r.settle()
	return true
}

// settle blocks until all goroutines are idle, and reports whether the virtual clock can advance. If a mutex keeps the clock from
// advancing, settle first releases the goroutines in awaitDeadline, since one of them may hold that mutex.
func (r *race) settle() bool {
	for !r.Bubble.Settle() {
		select {
		case r.clockStopped <- struct{}{}:
		default:
			return false
		}
	}
	return true
}

// awaitDeadline blocks until ctx ends, or until a goroutine that is blocked on a mutex stops the virtual clock. The deadline could then
// never arrive, and the goroutine that called awaitDeadline may be holding that mutex.
func (r *race) awaitDeadline(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-r.clockStopped:
	}
}

// gather lets a little time pass after one caller has woken up, so that the others can send their requests too. Callers start startTicks
// apart, so their timers of equal length also fire that far apart.
func (r *race) gather() {
	for range len(r.callers) * startTicks {
		waits := false
		r.run.locked(func() {
			isAsleep := func(c *caller) bool { return !c.returned && c.hasNoRequest() }
			waits = len(r.waiting) > 0 && slices.ContainsFunc(r.callers, isAsleep)
		})
		if !waits || r.stepTime() != tick {
			return
		}
		if !r.pause(tick) {
			return
		}
	}
}

// starveWaiters spins for a millisecond of real time. A sync.Mutex switches to first-come, first-served order once a goroutine has waited
// that long. Without the wait, the order in which callers get a mutex would depend on the machine's speed.
func starveWaiters() {
	for began := wallClock(); wallClock()-began <= time.Millisecond; {
	}
}

func wallClock() time.Duration {
	var now syscall.Timeval
	_ = syscall.Gettimeofday(&now) // fails only for an invalid pointer
	return time.Duration(now.Nano())
}

// awaitChange lets virtual time pass until a request arrives or a caller returns. It waits at most a second, so that the race can check its
// deadline.
func (r *race) awaitChange() {
	select {
	case <-r.changed:
		r.gather()
	case <-time.After(time.Second):
	}
}
