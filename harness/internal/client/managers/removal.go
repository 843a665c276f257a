package managers

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file checks what a manager leaves of a cluster that a reload has removed.

// CheckRemoved records what is still left, after waiting up to within, on a cluster that was taken from the manager. If the cluster had a
// problem, the check is postponed, see checkPostponed.
func (m *Manager) CheckRemoved(c *cluster.Cluster, within time.Duration) error {
	return m.group.recordLeftovers("Apply removed "+c.Name(), within, nil, func() []record.Leftover {
		// This is about the time after the removal. If Apply has returned at once, the record has none of it at the first look.
		if m.group.closedDuringFault(c) {
			m.unchecked.Store(c, true)
			return nil
		}
		return m.leftOf(c)
	})
}

// checkPostponed makes the postponed checks of some clusters. It is called before a step that would hide what their removal has left: Close,
// or a reload that adds them again. It blocks only while something is left that no fault explains.
func (m *Manager) checkPostponed(clusters []*cluster.Cluster) error {
	for _, c := range clusters {
		if _, ok := m.unchecked.LoadAndDelete(c); !ok {
			continue
		}

		now := m.run.Elapsed()
		limit := m.run.Bounds().Close() + m.run.Bounds().Expiry() // it may try to revoke a lease for as long as that lives
		find := func() []record.Leftover { return m.leftInUse(c, now) }
		if err := m.group.recordLeftovers("Apply removed "+c.Name(), m.calmSince(c)+limit-now, nil, find); err != nil {
			return err
		}
	}
	return nil
}

// calmSince returns when a cluster was removed, or when its last fault ended if that was later.
func (m *Manager) calmSince(c *cluster.Cluster) (since time.Duration) {
	m.Recorder.Look(func(r *record.Record) {
		for _, t := range r.Tenures {
			if t.Cluster == c.Name() {
				since = t.To
			}
		}
		for _, f := range r.FaultsOn(c.Name()) {
			since = max(since, r.Ended(f.To))
		}
	})
	return since
}

// leftInUse returns the leftovers of a removed cluster, unless they are only leases, which expire once nothing renews them. If the cluster
// has had a fault since an instant, its members may not have seen the manager go, so it only records a doubt.
func (m *Manager) leftInUse(c *cluster.Cluster, since time.Duration) []record.Leftover {
	left := m.leftOf(c)
	if !slices.ContainsFunc(left, func(l record.Leftover) bool { return l.Rule != rule.LeaseLeft }) {
		return nil
	}

	hadFault := run.FromRecord(m.Recorder, func(r *record.Record) bool {
		return slices.ContainsFunc(r.FaultsOn(c.Name()), func(f record.Fault) bool { return f.To < 0 || f.To > since })
	})
	if !hadFault {
		return left
	}

	e := run.Expectation(run.Apply, "", record.NotAsked,
		"whether it leaks a removed cluster: %s still had a fault when the client was closed, or got it back", c.Name())
	e.Rule = rule.Untested
	m.run.Recorder.Check(e)
	return nil
}

// leftOf describes what is left of a cluster that the manager does not have.
func (m *Manager) leftOf(c *cluster.Cluster) []record.Leftover {
	left := m.group.leftovers(c)
	if !m.group.Kind.Separate && m.servesRemoved(c) {
		left = addLeftovers(left, rule.ViewLeft, "the data that View returns for "+c.Name())
	}
	return left
}

// servesRemoved reports whether View returns facts of a cluster that the manager does not have.
func (m *Manager) servesRemoved(c *cluster.Cluster) bool {
	var serves bool
	hung, err := m.call(m.run.Bounds().Look(), func() error {
		view, ok := m.caps.View(c.Name())
		serves = ok && len(view.Facts) > 0
		return nil
	})
	if err != nil {
		m.Recorder.Answer(record.Answer{Rule: rule.CallPanicked, Problem: fmt.Sprintf("View of the removed cluster %s %v", c, err)})
	}
	return hung == nil && serves
}
