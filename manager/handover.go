package manager

import (
	"errors"
	"slices"
	"time"
)

// When a target changes, its successor starts with the cluster's identity, and takes over once its watches work. It cannot be asked to
// draw level with the current runtime: under steady writes, a member that is slightly slower never does. So it goes on showing its
// predecessor's last keys until it has passed them, and the view never rolls back.

// promote makes a cluster's successor its current runtime. The caller holds the lock, so no reader sees a mix of both.
func (m *Manager) promote(c *clusterState) {
	old, next := c.current, c.successor
	keys := next.takeOver(old.view())
	c.current = next
	c.successor = nil
	m.retire(old, next)
	m.announce(next, keys)
}

// restartSuccessor replaces a successor that started with an identity which the cluster has since left. The caller holds the lock.
func (m *Manager) restartSuccessor(c *clusterState) {
	r, err := startRuntime(m, c, c.successor.target, c.current.registrar.stopped)
	if err != nil {
		m.setPendingErr(c, err)
		return
	}

	m.retire(c.successor, nil)
	c.successor = r
}

// takeOver makes a successor's view continue from the old one, and returns the keys in which they differ.
func (r *runtime) takeOver(old View) prefixEdits {
	r.mu.Lock()
	defer r.mu.Unlock()
	history := r.latest.newestHistory()

	keys := make(prefixEdits)
	for prefix, s := range r.latest.Prefixes {
		s.History = history
		r.inherited[prefix] = old.Prefixes[prefix]
		keys[prefix] = r.show(prefix, s, nil)
	}
	return keys
}

// setSuccessor replaces a cluster's successor by r, which may be nil. The caller holds the lock.
func (m *Manager) setSuccessor(c *clusterState, r *runtime) {
	if c.successor == r {
		return
	}

	m.retire(c.successor, nil)
	c.successor = r
	if r == nil {
		m.setPending(c, nil)
		return
	}

	m.setPending(c, &PendingTarget{Endpoints: slices.Clone(r.target.Endpoints), Since: time.Now()})
}

// setPendingErr records an error of a cluster's successor. The caller holds the lock.
func (m *Manager) setPendingErr(c *clusterState, err error) {
	if err == nil || errors.Is(err, ErrPending) {
		return
	}

	pending := *c.current.status().Pending
	pending.Err = err
	m.setPending(c, &pending)
}

// setPending changes [View.Pending]. The caller holds the lock.
func (m *Manager) setPending(c *clusterState, pending *PendingTarget) {
	r := c.current
	r.mu.Lock()
	r.latest.Pending = pending
	r.mu.Unlock()
	m.announce(r, nil)
}

// mayReplace reports whether v's watches work well enough to replace those of the old view. Each must be healthy, unless its predecessor
// never had an answer either, as when the user may not read the prefix. If the predecessor is healthy and in the same cluster, it must also
// be confirmed, since it may be on a member that delivers nothing.
func (v View) mayReplace(old View) bool {
	for prefix, s := range v.Prefixes {
		before := old.Prefixes[prefix]
		needsProof := before.Healthy && v.ClusterID == old.ClusterID
		switch {
		case s.Revision == 0 && before.Revision == 0:
		case !s.Healthy, s.History < v.newestHistory():
			return false
		case needsProof && !s.Confirmed:
			return false
		}
	}
	return v.ClusterID != 0
}
