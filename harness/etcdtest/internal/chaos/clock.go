package chaos

import (
	"sync"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

const (
	// maxRedial is gRPC's longest wait between two dials, by default.
	maxRedial = 2 * time.Minute
	// recoveryTime is the least time without a fault that Settle gives the code.
	recoveryTime = 90 * time.Second
	// pollInterval is the longest pause between two checks of a condition.
	pollInterval = 100 * time.Millisecond
)

// clock knows since when the code has had a cluster that works.
type clock struct {
	excuses   int       // faults in force that the code can only wait out
	firstHit  time.Time // of a fault
	calmSince time.Time
	healed    time.Time // when the last incident ended
	awaited   time.Time // the limit of the Eventually that waits
	settling  bool
	finished  bool

	lastRequest time.Time
	burst       map[string]int // the requests since the last pause, by their method and keys
	burstSize   int
}

func (c *clock) restart() {
	c.calmSince = time.Now()
	if c.firstHit.IsZero() {
		c.firstHit = c.calmSince
	}
}

// disturb excuses the code until end is first called. obstructs means that it may lose a lease meanwhile.
func (r *Run) disturb(obstructs bool) (end func()) {
	endObstacle := r.obstruct(obstructs)
	r.locked(func() { r.clock.excuses++ })
	return sync.OnceFunc(func() {
		endObstacle()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.clock.excuses--
		r.clock.restart()
	})
}

// sleep returns early when the faults end.
func (r *Run) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.ctx.Done():
	}
}

// isRedialing reports whether gRPC has yet to connect a client again, after an incident.
func (r *Run) isRedialing() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.incident != nil || time.Since(r.clock.healed) > maxRedial {
		return false
	}
	for cc := range r.conns {
		if state := cc.GetState(); state == connectivity.Connecting || state == connectivity.TransientFailure {
			return true
		}
	}
	return false
}

// calmSince returns start, or the later time at which the code was last excused. While it is excused, that is the next poll.
func (r *Run) calmSince(start time.Time) time.Time {
	redialing := r.isRedialing()
	r.mu.Lock()
	defer r.mu.Unlock()
	if redialing || r.clock.excuses > 0 {
		r.clock.calmSince = time.Now().Add(pollInterval)
	}
	return later(start, r.clock.calmSince)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Poll reports whether a condition holds by a deadline, which may move. The last check begins at the deadline or after it.
func Poll(deadline func() time.Time, condition func() bool) bool {
	for pause := time.Millisecond; ; pause = min(2*pause, pollInterval) {
		checked := time.Now()
		if condition() {
			return true
		}
		end := deadline()
		if !checked.Before(end) {
			return false
		}
		time.Sleep(min(pause, time.Until(end)))
	}
}

// Eventually reports whether a condition holds before the code has gone without an excuse for the time of limit.
func (r *Run) Eventually(limit time.Duration, condition func() bool) bool {
	start := time.Now()
	deadline := func() time.Time {
		end := r.calmSince(start).Add(limit)
		r.locked(func() { r.clock.awaited = later(r.clock.awaited, end) })
		return end
	}
	deadline() // the first check may block
	holds := Poll(deadline, condition)
	isLate := time.Since(deadline()) > pollInterval

	e := &event{who: "test", what: "Eventually", result: "holds", site: goroutine.CallSite()()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clock.awaited = time.Now() // another that still waits raises it at its next poll
	if !holds {
		e.result = "does not hold within " + limit.String()
	} else if isLate {
		r.gaps[LateResult] = e.site
	}
	r.expireLeases()
	r.record(e)
	return holds
}

// outlastEventually blocks until no Eventually has been within its limit for a second.
func (r *Run) outlastEventually() {
	for r.ctx.Err() == nil {
		var idle time.Duration
		r.locked(func() { idle = time.Since(r.clock.awaited) })
		if idle > time.Second {
			return
		}
		r.sleep(time.Second)
	}
}

// Settle is a point. It then blocks until the code has had time to recover from the last fault, and lets no other begin.
func (r *Run) Settle(c *harness.Cluster) {
	time.Sleep(time.Second) // what is only late arrives first
	r.Act(c, "Settle", "")
	r.locked(func() { r.clock.settling = true })

	start := time.Now()
	for !r.trySettle(r.calmSince(start)) {
		time.Sleep(time.Second)
	}
}

// trySettle ends the faults if the code has had time to recover. A pause that doubles grows as long as the trouble has lasted, and a lease
// that the code has given up must run out.
func (r *Run) trySettle(calmSince time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	need := recoveryTime
	if r.hits > 0 {
		trouble := min(r.clock.calmSince.Sub(r.clock.firstHit), OutageTime+maxRedial)
		need = max(need, trouble, min(r.leases.longestTTL, maxTTL)*3/2)
	}
	if r.incident != nil || time.Since(later(calmSince, r.clock.calmSince)) < need {
		return false
	}
	r.cancel()
	return true
}

// pace lets time pass in a loop without a pause, which would stop the clock. Other requests take no time, so a mutex may be held over them.
func (r *Run) pace(m *message) {
	const longBurst = 200
	var pause time.Duration
	r.locked(func() {
		c := &r.clock
		if time.Since(c.lastRequest) >= time.Millisecond {
			c.burst = map[string]int{}
			c.burstSize = 0
		}
		c.burstSize++
		c.burst[m.event.what]++

		if c.burstSize > longBurst {
			// The pause grows while one request is repeated, so that an endless loop stays cheap.
			pause = max(time.Millisecond, time.Duration(c.burst[m.event.what])*time.Microsecond)
		}
		c.lastRequest = later(c.lastRequest, time.Now().Add(pause))
	})
	time.Sleep(pause)
}
