package explore

import (
	"syscall"
	"time"
)

// The clock moves a little between steps, or else keys and versions that are made from the time would collide.
const (
	startTime    = time.Millisecond
	exploredTime = 10 * time.Microsecond
	// unexploredTime lets a lease expire while a caller polls for it without a pause.
	unexploredTime = 10 * time.Millisecond
)

// stepTime returns how much time passes before the next step.
func (r *race) stepTime() time.Duration {
	if r.run.Steps() > r.run.maxSteps {
		return unexploredTime
	}
	return exploredTime
}

// pause blocks until nothing can run, and lets at most d pass if the clock can move. It never runs down the deadline of a waiting request.
func (r *race) pause(d time.Duration) {
	if !r.Bubble.Settle() {
		starveWaiters()
		return
	}

	r.run.locked(func() {
		for _, c := range r.waiting {
			if !c.deadline.IsZero() {
				d = min(d, time.Until(c.deadline)/100)
			}
		}
	})
	time.Sleep(d)
	r.Bubble.Settle()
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
	case <-time.After(time.Second):
	}
}
