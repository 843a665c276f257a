package explore

import (
	"context"
	"slices"
	"syscall"
	"time"
)

// The clock moves a little between steps, or else keys and versions that are made from the time would collide.
const (
	// tick is the time between two steps. It divides the usual durations, so a caller's timer fires when the race wakes too. If the caller
	// then waits for a mutex, the race is not asleep, and can serve the holder.
	tick = 10 * time.Microsecond
	// startTicks pass between the starts of two callers.
	startTicks = 100
	// unexploredTime lets a lease expire while a caller polls for it without a pause.
	unexploredTime = 10 * time.Millisecond
)

// stepTime returns how much time passes before the next step.
func (r *race) stepTime() time.Duration {
	if r.run.Steps() > r.run.maxSteps {
		return unexploredTime
	}
	return tick
}

// pause blocks until nothing can run, and lets d pass. It returns false without that if a mutex stops the clock, or a waiting request would
// lose more than half of its timeout.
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

// settle blocks until nothing can run, and reports whether the clock can move then. If it cannot, the waits of awaitDeadline end first.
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

// awaitDeadline blocks until a context ends, or a mutex stops the clock. The caller may hold that mutex.
func (r *race) awaitDeadline(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-r.clockStopped:
	}
}

// gather gives the other callers a moment after one has woken. Timers of the same length are as far apart as the starts of their callers.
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

// starveWaiters lets a millisecond of real time pass. A sync.Mutex favours a goroutine that has waited for that long, so without this the
// order of the callers would depend on the machine's speed.
func starveWaiters() {
	for began := wallClock(); wallClock()-began <= time.Millisecond; {
	}
}

func wallClock() time.Duration {
	var now syscall.Timeval
	_ = syscall.Gettimeofday(&now) // it fails only for a bad address
	return time.Duration(now.Nano())
}

// awaitChange lets time pass until a request arrives, a caller returns, or the deadlines are worth another look.
func (r *race) awaitChange() {
	select {
	case <-r.changed:
		r.gather()
	case <-time.After(time.Second):
	}
}
