package manager

import (
	"slices"
	"time"
)

// When a cluster's target changes, a successor runtime is started. It inherits the cluster's identity, and takes over once its watches
// work. Waiting until it has reached the current runtime's revision could take forever: under steady writes, a member that is slightly
// slower never catches up. So after the takeover, the view keeps the old runtime's last keys until the new watches have reached their
// revision. That way the view never rolls back.

// promote makes a cluster's successor its current runtime. The caller holds the lock, so no reader sees a mix of the two runtimes.
func (m *Manager) promote(c *clusterState) {
	old, next := c.current, c.successor
	keys := next.takeOver(old.view())
	c.successor = nil
	m.retire(old, next)
	m.serve(c, next)
	m.announce(next, keys)
}

// takeOver makes the view of r, a successor, continue from its predecessor's last view. It returns the keys that this changes.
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

// startSuccessor gives a cluster a new successor, for a target that was applied at the given time. The caller holds the lock.
func (m *Manager) startSuccessor(c *clusterState, target Target, applied time.Time) {
	m.retire(c.successor, nil)
	c.successor = startRuntime(m, c, target)
	m.editStatus(c.current, func(v *View) { v.Pending = &PendingTarget{Endpoints: slices.Clone(target.Endpoints), Since: applied} })
}

// dropSuccessor retires a cluster's successor, if it has one. The caller holds the lock.
func (m *Manager) dropSuccessor(c *clusterState) {
	if c.successor != nil {
		m.retire(c.successor, nil)
		c.successor = nil
		m.editStatus(c.current, func(v *View) { v.Pending = nil })
	}
}

// mayReplace reports whether v's watches work well enough to replace the watches of the old view. Each new watch must be healthy, unless
// neither it nor the old watch ever got a response, as when the user may not read the prefix. If the old watch is healthy and the cluster
// was not restored or replaced, the new watch must also be Confirmed, since its member may be delivering nothing.
func (v View) mayReplace(old View) bool {
	for prefix, s := range v.Prefixes {
		before := old.Prefixes[prefix]
		needsProof := before.Healthy && v.ClusterID == old.ClusterID && s.History == before.History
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
