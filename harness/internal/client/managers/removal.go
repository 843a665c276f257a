package managers

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file checks that a manager releases its connections, watches, leases and data when a reload removes a cluster.

// CheckRemoved waits up to within for the manager to release everything in a cluster that a reload has removed, and records what is left as
// leaks. If the cluster was disrupted around the removal, the check is postponed; see checkPostponed.
func (m *Manager) CheckRemoved(c *cluster.Cluster, within time.Duration) error {
	removed := m.run.Elapsed()
	return m.group.recordLeftovers("a reload removed "+c.Name(), within, nil, func() []record.Leftover {
		// Test this at every poll. closedDuringFault also looks at the time after the removal, which is not in the record yet if Apply
		// returned at once.
		if m.group.closedDuringFault(c) {
			m.unchecked.Store(c, removed)
			return nil
		}
		return m.leftOf(c)
	})
}

// checkPostponed performs any leak checks that CheckRemoved has postponed for these clusters. It is called before a step that would hide
// such leaks, which is Close or a reload that adds the clusters again. It blocks only while there are leftovers that no fault explains.
func (m *Manager) checkPostponed(clusters []*cluster.Cluster) error {
	for _, c := range clusters {
		value, ok := m.unchecked.LoadAndDelete(c)
		if !ok {
			continue
		}

		removed := value.(time.Duration)
		now := m.run.Elapsed()
		due := runstate.FromRecord(m.Recorder, func(r *record.Record) time.Duration { return cleanupDue(r, c, removed) })
		find := func() []record.Leftover { return m.leftInUse(c, removed, now) }
		if err := m.group.recordLeftovers("a reload removed "+c.Name(), due-now, nil, find); err != nil {
			return err
		}
	}
	return nil
}

// leftInUse returns the leftovers of a removed cluster, unless they are only leases, which expire once nothing renews them. If the cluster
// has had a fault since the check began, leftInUse returns nothing, and records any suspected leak as not tested. The fault may have
// delayed the manager's cleanup, or closed the connections that it leaked.
func (m *Manager) leftInUse(c *cluster.Cluster, removed, began time.Duration) []record.Leftover {
	left := m.leftOf(c)
	if !slices.ContainsFunc(left, func(l record.Leftover) bool { return l.Rule != rule.LeaseLeft }) {
		left = nil
	}

	var hadFault, wasUsed bool
	m.Recorder.Look(func(r *record.Record) {
		hadFault = slices.ContainsFunc(r.FaultsOn(c.Name()), func(f record.Fault) bool { return f.To < 0 || f.To > began })
		wasUsed = usedAfter(r, c, removed+r.Bounds().Close())
	})
	if !hadFault {
		return left
	}

	if len(left) > 0 || wasUsed {
		e := runstate.NewRequirement(runstate.Apply, "", record.Skipped,
			"whether it leaks a removed cluster: %s had a fault when the client was closed, or got it back", c.Name())
		e.Rule = rule.Untested
		m.run.Recorder.AddRequirement(e)
	}
	return nil
}

// usedAfter reports whether a manager had a connection to a cluster after an instant, or tried to get one.
func usedAfter(r *record.Record, c *cluster.Cluster, at time.Duration) bool {
	isConnected := func(conn delivery.Connection) bool { return conn.Cluster == c.Name() && r.Ended(conn.Closed) > at }
	isLater := func(t delivery.Traffic) bool {
		return t.Cluster == c.Name() && time.Duration(t.Second)*time.Second > at
	}
	return slices.ContainsFunc(r.Connections, isConnected) || slices.ContainsFunc(r.Traffic, isLater)
}

// leftOf describes what the manager has not released in a cluster that it no longer manages.
func (m *Manager) leftOf(c *cluster.Cluster) []record.Leftover {
	left := m.group.leftovers(c)
	if !m.group.Kind.Separate && m.servesRemoved(c) {
		left = addLeftovers(left, rule.ViewLeft, "the data that View returns for "+c.Name())
	}
	return left
}

// servesRemoved reports whether View still returns entries for a cluster that was removed from the manager.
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
