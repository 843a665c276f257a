package chaos

import (
	"fmt"
	"maps"
	"runtime/debug"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

const (
	// offBeat keeps a monitor's checks from the instants at which the code's timers fire, where a change may be half done.
	offBeat = 7 * time.Nanosecond
	// slowCheck is how long a check may block without being named.
	slowCheck = 5 * time.Second
)

// Monitor checks in the background that a check never fails for longer than a limit.
type Monitor struct {
	Name, Site string
	Limit      time.Duration
	Check      func() error
	// Interval is the time between two checks while they hold. It is at least 100 ms.
	Interval time.Duration
	// Excuses says which faults excuse the check. Nil: none.
	Excuses Excuses
	// Run is nil outside Chaos.
	Run *Run
	// OnFailure is called at most once, and not after Stop has returned.
	OnFailure func(error)

	stop, done chan struct{}
	stopOnce   sync.Once

	mu      sync.Mutex
	stopped bool
	lastErr error // nil after a failure
}

// Excuses reports whether a fault that the code can only wait out excuses it. The victim is zero unless the fault cuts off one client.
type Excuses func(victim client) bool

// EveryFault excuses the code for outages, delays and all cut-offs.
func EveryFault(client) bool { return true }

// Outages excuses the code for outages and delays, but for no cut-off.
func Outages(victim client) bool { return victim == client{} }

// OutagesOf is Outages, and also excuses the code while one client is cut off.
func OutagesOf(c *harness.Cluster, number int) Excuses {
	return func(victim client) bool { return Outages(victim) || victim == client{c, number} }
}

// Start begins the checks.
func (m *Monitor) Start() {
	m.stop = make(chan struct{})
	m.done = make(chan struct{})
	go func() {
		defer close(m.done)
		defer m.Run.noteFailing(m, time.Time{})
		defer func() {
			if p := recover(); p != nil {
				m.fail("panics", fmt.Errorf("the check of %s panicked: %v\n%s", m.Name, p, debug.Stack()))
			}
		}()
		m.poll()
	}()
}

func (m *Monitor) poll() {
	var since time.Time // zero while the check holds
	for {
		checked := time.Now()
		err := m.check()
		if err == nil {
			since = time.Time{}
		} else if since.IsZero() {
			since = time.Now()
			checked = since
		}
		m.Run.noteFailing(m, since)

		pause := max(m.Interval, pollInterval) - offBeat
		if err != nil {
			deadline := m.Run.calmSince(since, m.Excuses).Add(m.Limit)
			if !checked.Before(deadline) {
				result := fmt.Sprintf("has failed for %.1fs", time.Since(since).Seconds())
				m.fail(result, fmt.Errorf("the check of %s failed for longer than %v: %w", m.Name, m.Limit, err))
				return
			}
			pause = min(pollInterval-offBeat, time.Until(deadline)+offBeat)
		}

		select {
		case <-time.After(pause):
		case <-m.stop:
			_ = m.check() // for Stop
			return
		}
	}
}

func (m *Monitor) check() error {
	began := time.Now()
	err := m.Check()
	if time.Since(began) > slowCheck && time.Since(m.Run.calmSince(began, EveryFault)) > slowCheck {
		m.Run.noteGap(BlockedCheck, m.Site)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastErr = err
	return err
}

func (m *Monitor) fail(result string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopped {
		return
	}
	m.lastErr = nil
	m.OnFailure(err)
	if m.Run != nil {
		m.Run.note(&event{who: "test", what: m.Name, result: result, site: m.Site, important: true})
	}
}

// Stop checks once more, and ends the checks. Its first call says what is in doubt if the check fails then, or still blocks.
func (m *Monitor) Stop() (doubt string) {
	first := false
	m.stopOnce.Do(func() { first = true })
	if !first {
		return ""
	}

	close(m.stop)
	select {
	case <-m.done:
	case <-time.After(slowCheck):
		doubt = fmt.Sprintf("%s at %s: it blocks", m.Name, m.Site)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopped = true
	if m.lastErr != nil {
		doubt = fmt.Sprintf("%s at %s: %v", m.Name, m.Site, m.lastErr)
	}
	if doubt != "" {
		m.Run.noteGap(OpenCheck, doubt)
	}
	m.Run.noteFailing(m, time.Time{})
	return doubt
}

// noteFailing notes since when a monitor's check has been failing, or zero. r may be nil.
func (r *Run) noteFailing(m *Monitor, since time.Time) {
	if r != nil {
		r.locked(func() { r.failing[m] = since })
	}
}

// outlastChecks blocks until each check that is failing now without an excuse has held, has reached its limit, or has been stopped.
// Otherwise, the end of an incident or of the test would rescue code that never copes.
func (r *Run) outlastChecks(isExcused func(*Monitor) bool) {
	var failing map[*Monitor]time.Time
	r.locked(func() { failing = maps.Clone(r.failing) })
	maps.DeleteFunc(failing, func(m *Monitor, since time.Time) bool { return since.IsZero() || isExcused(m) })

	for len(failing) > 0 {
		time.Sleep(pollInterval)
		r.locked(func() {
			maps.DeleteFunc(failing, func(m *Monitor, since time.Time) bool { return !r.failing[m].Equal(since) })
		})
	}
}

func (i *incident) excuses(m *Monitor) bool {
	return !i.lingers && m.Excuses != nil && m.Excuses(i.victim())
}
