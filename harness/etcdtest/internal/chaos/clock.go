package chaos

import (
	"sync"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness"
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
	excuses  map[client]*excuse // by the client that was cut off; zero for all other faults
	firstHit time.Time          // of a fault
	lastEnd  time.Time          // of any excuse
	healed   time.Time          // when the last incident ended
	victim   client             // of that incident
	awaited  time.Time          // the limit of the Eventually that waits
	settling bool
	finished bool
}

// excuse is some of the faults that the code can only wait out.
type excuse struct {
	inForce int
	end     time.Time
}

func (c *clock) excuseOf(victim client) *excuse {
	if c.excuses[victim] == nil {
		c.excuses[victim] = new(excuse)
	}
	return c.excuses[victim]
}

func (c *clock) restart(victim client) { c.excuseUntil(victim, time.Now()) }

func (c *clock) excuseUntil(victim client, end time.Time) {
	c.excuseOf(victim).end = later(c.excuseOf(victim).end, end)
	c.lastEnd = later(c.lastEnd, end)
	if c.firstHit.IsZero() {
		c.firstHit = end
	}
}

// disturb excuses the code until end is first called. obstructs means that it may lose a lease meanwhile.
func (r *Run) disturb(obstructs bool) (end func()) {
	endObstacle := r.obstruct(obstructs)
	endExcuse := r.excuse(client{})
	return sync.OnceFunc(func() {
		endObstacle()
		endExcuse()
	})
}

// excuse begins an excuse, which lasts until end is first called.
func (r *Run) excuse(victim client) (end func()) {
	r.locked(func() { r.clock.excuseOf(victim).inForce++ })
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.clock.excuseOf(victim).inForce--
		r.clock.restart(victim)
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

// excuseRedial excuses the code until the next poll if a client is redialing, and reports whether one is.
func (r *Run) excuseRedial() bool {
	if !r.isRedialing() {
		return false
	}
	r.locked(func() { r.clock.excuseUntil(r.clock.victim, time.Now().Add(pollInterval)) })
	return true
}

// calmSince returns start, or the later time at which the code was last excused. While it is excused, that is in the future. Without a run
// or excuses, it returns start.
func (r *Run) calmSince(start time.Time, excuses Excuses) time.Time {
	if r == nil || excuses == nil {
		return start
	}
	r.excuseRedial()
	r.mu.Lock()
	defer r.mu.Unlock()
	for victim, e := range r.clock.excuses {
		switch {
		case !excuses(victim):
		case e.inForce > 0:
			start = later(start, time.Now().Add(pollInterval))
		default:
			start = later(start, e.end)
		}
	}
	return start
}

// DisturbedSince reports whether an outage or a delay has been in force since a time. r may be nil.
func (r *Run) DisturbedSince(start time.Time) bool { return r.calmSince(start, Outages).After(start) }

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

// Await reports whether a condition holds before the code has gone without an excuse for the time of limit.
func (r *Run) Await(limit time.Duration, excuses Excuses, condition func() bool) bool {
	start := time.Now()
	deadline := func() time.Time {
		end := r.calmSince(start, excuses).Add(limit)
		r.locked(func() { r.clock.awaited = later(r.clock.awaited, end) })
		return end
	}
	deadline()                                              // the first check may block
	defer r.locked(func() { r.clock.awaited = time.Now() }) // another that still waits raises it at its next poll
	return Poll(deadline, condition)
}

// Eventually is Await for a user's assertion with a name, which the story shows.
func (r *Run) Eventually(name string, limit time.Duration, condition func() bool) bool {
	start := time.Now()
	holds := r.Await(limit, EveryFault, condition)
	isLate := time.Since(r.calmSince(start, EveryFault).Add(limit)) > pollInterval

	e := &event{who: "test", what: name, result: "holds", site: r.env.TestSite()}
	r.mu.Lock()
	defer r.mu.Unlock()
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
	r.Act(c, settleMethod, "")
	r.locked(func() { r.clock.settling = true })

	start := time.Now()
	for !r.trySettle(r.calmSince(start, EveryFault)) {
		time.Sleep(time.Second)
	}
	if r.Faulted() {
		r.outlastChecks(func(*Monitor) bool { return false })
	}
}

// trySettle ends the faults if the code has had time to recover. A pause that doubles grows as long as the trouble has lasted, and a lease
// that the code has given up must run out.
func (r *Run) trySettle(calmSince time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	need := recoveryTime
	if r.hits > 0 {
		trouble := min(r.clock.lastEnd.Sub(r.clock.firstHit), r.outageTime+maxRedial)
		need = max(need, trouble, min(r.leases.longestTTL, maxTTL)*3/2)
	}
	if r.incident != nil || time.Since(later(calmSince, r.clock.lastEnd)) < need {
		return false
	}
	r.cancel()
	return true
}
