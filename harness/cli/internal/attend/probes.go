package attend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// monitor is the [subprocess.Monitor] of one program. It keeps only counts, and forwards each probe to the windows. sess.mu guards it.
type monitor struct {
	session        *Session
	index          int
	probes, failed int
	last           record.Probe
	lastSuccess    time.Duration
}

// hasSucceeded reports whether a probe has ever succeeded.
func (m *monitor) hasSucceeded() bool { return m.probes > m.failed }

// failingFor returns the time from the last successful probe to the latest probe. It is zero if no probe has run.
func (m *monitor) failingFor() time.Duration { return m.last.To - m.lastSuccess }

// Probe counts a probe, and records it in each window that was open when the probe began.
func (m *monitor) Probe(p record.Probe) {
	a := m.session
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.probes, m.last = m.probes+1, p; p.Error != "" {
		m.failed++
	} else {
		m.lastSuccess = p.To
	}
	a.eachWindow(func(w *window) {
		one, shift := p, a.Now()-w.run.Elapsed()
		if one.From, one.To = p.From-shift, p.To-shift; one.From >= 0 {
			w.managers[m.index].Probe(one)
			w.events++
		}
	})
}

// Written returns the number of attempts to write the key, and whether the key has been deleted.
func (m *monitor) Written(t cluster.Template) (writes int, deleted bool) {
	a := m.session
	a.mu.Lock()
	defer a.mu.Unlock()
	_, exists := a.state.keys[t.Key]
	// Until a probe has succeeded, a missing key may simply not have been written yet.
	return int(a.writes.Load()), !exists && m.hasSucceeded()
}

// awaitProbes blocks until the probe of each program has succeeded. If the programs have a lock, one is enough, since the probe of a
// standby may always fail.
func (sess *Session) awaitProbes(ctx context.Context) error {
	var failures []error
	waiting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if runstate.PollUntil(waiting, 100*time.Millisecond, func() bool {
		sess.mu.Lock()
		defer sess.mu.Unlock()
		failures = nil
		for i, m := range sess.monitors {
			if sess.Programs[i].Probe != "" && !m.hasSucceeded() {
				failures = append(failures, fmt.Errorf("the probe of program %d has not succeeded within %v: %s", i+1, startTimeout,
					m.last.Error))
			}
		}
		return len(failures) == 0 || len(sess.Locks) > 0 && slices.ContainsFunc(sess.monitors, (*monitor).hasSucceeded)
	}) == nil {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errors.Join(failures...)
}
