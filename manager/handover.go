package manager

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/manager/guard"
)

// When a target changes, its successor must catch up with the current runtime. It cannot be asked to draw level: under steady writes, a
// member that is slightly slower never does. So its goal is the current view at one instant. It takes over when it has delivered that, and
// goes on showing its predecessor's last keys until it has passed them too, so that the view never rolls back.

// maxComparedValue is the size of the largest value that a handover reads again, which must be quick on a slow link too.
const maxComparedValue = 4096

// goal is what a successor must reach.
type goal struct {
	// oldHistory and newHistory are the histories of the two runtimes. The goal is void if either changes.
	oldHistory, newHistory int
	// oldClusterID is zero if the old runtime never had an answer. Its first one voids the goal too.
	oldClusterID uint64
	// unrelated is true if the successor has another cluster, or one that was restored since the old view was seen.
	unrelated bool
	// writes is the revision of the newest write that the successor must deliver, by prefix.
	writes map[string]int64
}

// handOver replaces a cluster's current runtime by its successor as soon as possible. It gives up if the successor is retired.
func (m *Manager) handOver(c *clusterState, old, next *runtime, retry guard.Backoff) {
	ctx := next.gate.ctx
	var g *goal
	for ctx.Err() == nil {
		before := old.status()
		after := next.status()
		if after.mayReplace(before) {
			if g == nil || !g.appliesTo(before, after) {
				var err error
				if g, err = findGoal(ctx, old, next); err != nil {
					m.reportHandover(c, next, err)
					guard.Pause(ctx, retry.Next())
					continue
				}
			}
			if m.promote(c, next, g) {
				return
			}
		}

		select {
		case <-next.wake:
		case <-ctx.Done():
		}
	}
}

// findGoal fixes a successor's goal. The successor never saw an earlier history, so it cannot notice a restore by itself. The evidence is
// contradictory keys, a missing write, or a linearizable read that returns an older revision than the old view had before the read began.
func findGoal(ctx context.Context, old, next *runtime) (*goal, error) {
	before := old.view()
	after := next.view()
	g := &goal{
		oldHistory:   before.newestHistory(),
		newHistory:   after.newestHistory(),
		oldClusterID: before.ClusterID,
		writes:       make(map[string]int64),
	}
	if before.ClusterID != after.ClusterID {
		g.unrelated = before.ClusterID != 0
		return g, nil
	}

	for _, w := range next.watches {
		prefix := w.Prefix()
		known := before.Prefixes[prefix]
		if known.Revision == 0 || known.History < g.oldHistory {
			continue
		}

		resp, err := callInGate(ctx, next.gate, func(ctx context.Context) (*clientv3.GetResponse, error) {
			return next.client.Get(ctx, prefix, clientv3.WithCountOnly())
		})
		if err != nil {
			return nil, err
		}
		if resp.Header.Revision < after.Prefixes[prefix].Revision {
			return nil, guard.ErrRevisionWentBack // the successor has yet to notice
		}

		key, newest := newestWrite(known)
		missing, err := next.lacksWrite(ctx, key, newest)
		if err != nil {
			return nil, err
		}
		if missing || resp.Header.Revision < known.Revision || contradict(known, after.Prefixes[prefix]) {
			g.unrelated = true
			g.writes = nil
			return g, nil
		}
		g.writes[prefix] = newest.ModRevision
	}
	return g, nil
}

// newestWrite returns the key that was written last, the first in order if there are several, or "" if there is none.
func newestWrite(s guard.Snapshot) (newestKey string, newest guard.Value) {
	for key, value := range s.Values {
		if cmp.Or(cmp.Compare(value.ModRevision, newest.ModRevision), cmp.Compare(newestKey, key)) > 0 {
			newestKey = key
			newest = value
		}
	}
	return newestKey, newest
}

// lacksWrite reports whether the runtime's cluster had something else at the revision of a write. A compacted revision is no evidence.
func (r *runtime) lacksWrite(ctx context.Context, key string, write guard.Value) (bool, error) {
	if key == "" {
		return false, nil
	}

	options := []clientv3.OpOption{clientv3.WithRev(write.ModRevision)}
	large := len(write.Value) > maxComparedValue
	if large {
		options = append(options, clientv3.WithKeysOnly())
	}
	resp, err := callInGate(ctx, r.gate, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return r.client.Get(ctx, key, options...)
	})
	switch {
	case guard.IsAnswer(err):
		return false, nil
	case err != nil:
		return false, err
	case len(resp.Kvs) == 0, resp.Kvs[0].ModRevision != write.ModRevision:
		return true, nil
	}
	return !large && string(resp.Kvs[0].Value) != write.Value, nil
}

// appliesTo reports whether the goal still holds for the views of the two runtimes.
func (g *goal) appliesTo(before, after View) bool {
	if before.ClusterID != g.oldClusterID {
		return false
	}
	return g.oldHistory == before.newestHistory() && g.newHistory == after.newestHistory()
}

// reached reports whether the successor, with the view after, may take over.
func (g *goal) reached(before, after View) bool {
	for prefix, revision := range g.writes {
		if after.Prefixes[prefix].Revision < revision {
			return false
		}
	}
	return g.appliesTo(before, after) && after.mayReplace(before)
}

// promote makes a successor the current runtime if it has reached its goal. That happens under the lock, so no reader sees a mix of both.
func (m *Manager) promote(c *clusterState, next *runtime, g *goal) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := c.current
	if next.gate.reason() != nil || !g.reached(old.status(), next.status()) {
		return false
	}

	keys := next.takeOver(old.view(), g)
	c.current = next
	c.successor = nil
	m.retire(old, next)
	m.announce(next, keys)
	return true
}

// takeOver makes a successor's view continue from the old one, and returns the keys in which they differ.
func (r *runtime) takeOver(old View, g *goal) prefixEdits {
	r.mu.Lock()
	defer r.mu.Unlock()
	history := g.oldHistory
	if g.unrelated {
		history++
	}
	r.baseHistory = history - g.newHistory

	keys := make(prefixEdits)
	for prefix, s := range r.latest.Prefixes {
		s.History = history
		r.inherited[prefix] = old.Prefixes[prefix]
		keys[prefix] = r.show(prefix, s, nil)
	}
	return keys
}

// reportHandover shows why a successor could not find its goal.
func (m *Manager) reportHandover(c *clusterState, next *runtime, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if next.gate.reason() == nil {
		m.setPendingErr(c, err)
	}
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
	old := c.current
	retry := guard.Backoff{Base: m.cfg.Watch.BackoffBase, Limit: m.cfg.Watch.BackoffCap, Rand: m.cfg.Rand}
	m.tasks.Go(func() { m.handOver(c, old, r, retry) })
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

// contradict reports whether two snapshots must belong to different histories: the later one has a write from before the earlier one that
// the earlier one lacks, or they differ at the same revision.
func contradict(earlier, later guard.Snapshot) bool {
	if later.Revision < earlier.Revision {
		return contradict(later, earlier)
	}

	for key, value := range later.Values {
		if value.ModRevision <= earlier.Revision && value != earlier.Values[key] {
			return true
		}
	}
	return later.Revision == earlier.Revision && len(later.Values) != len(earlier.Values)
}
