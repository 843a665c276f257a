package flawed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness"
)

// manager is the base of the managers of [All]: it follows the prefixes of each cluster that it is given.
type manager struct {
	setup   harness.Setup
	order   []string // cluster order in the last Apply
	initial []string // cluster order in the first Apply
	traits  traits
	lock    chanMutex // shared by all clusters; only some managers use it

	firstClients sync.Map // the first client of each cluster, by name; see readThroughFirstClient

	mu       sync.Mutex
	clusters map[string]*cluster
	removed  []*cluster // removed but not closed
	handles  map[string]*cluster
	push     func(string, harness.View)
}

// newManager returns a manager with these traits.
func (t traits) newManager(s harness.Setup) harness.Manager {
	m := &manager{setup: s, traits: t, lock: newChanMutex(), clusters: map[string]*cluster{}, handles: map[string]*cluster{}}
	if t.keepsHandles {
		// The mistake keepsHandles is in View, which the harness would not call on a manager that pushes its views.
		return m
	}
	return pusher{m}
}

// pusher is a manager that pushes its views.
type pusher struct{ *manager }

// Push makes the manager call f with every view.
func (p pusher) Push(f func(cluster string, v harness.View)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.push = f
}

// Apply starts following new clusters, restarts clusters whose endpoints or credentials changed, and closes any that are not in targets.
func (m *manager) Apply(ctx context.Context, targets []harness.Target) error {
	if m.traits.ignoresEmpty && len(targets) == 0 {
		return nil
	}
	if m.traits.resolvesOnce {
		var err error
		if targets, err = resolveTargets(ctx, targets); err != nil {
			return err
		}
	}
	opened, gone, err := m.replace(targets)
	if reload := len(opened) < len(targets); reload && m.traits.stopsForReload {
		m.lock.hold(ctx, func() {
			for _, c := range opened {
				c.awaitRead(ctx)
			}
		})
	}
	return errors.Join(err, closeAll(gone))
}

// resolveTargets returns the targets with host names replaced by addresses.
func resolveTargets(ctx context.Context, targets []harness.Target) ([]harness.Target, error) {
	targets = slices.Clone(targets)
	for i, t := range targets {
		targets[i].Endpoints = nil
		for _, endpoint := range t.Endpoints {
			at, err := url.Parse(endpoint)
			if err != nil {
				return nil, err
			}
			addresses, err := t.LookupHost(ctx, at.Hostname())
			if err != nil {
				return nil, err
			}
			at.Host = net.JoinHostPort(addresses[0], at.Port())
			targets[i].Endpoints = append(targets[i].Endpoints, at.String())
		}
	}
	return targets, nil
}

// replace switches to the clusters in targets. It returns the newly opened clusters, and the ones that the caller must close.
func (m *manager) replace(targets []harness.Target) (opened, gone []*cluster, err error) {
	if m.traits.onlyTwo && m.order != nil {
		targets = targets[:min(2, len(targets))]
	}
	wanted := map[string]harness.Target{}
	for _, t := range targets {
		wanted[t.Cluster] = t
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	reordered := m.reorder(targets) && m.traits.rebuildsReordered
	if m.initial == nil {
		m.initial = m.order
	}
	skipsRemovals := m.traits.removesIfShorter && len(targets) >= len(m.clusters)
	skipsUpdates := false
	for _, name := range slices.Sorted(maps.Keys(m.clusters)) {
		c := m.clusters[name]
		t, ok := wanted[name]
		switch {
		case ok && m.unchanged(c.target, t) && !reordered,
			ok && skipsUpdates,
			!ok && skipsRemovals:
			continue
		case ok:
			skipsUpdates = m.traits.updatesOneCluster
		}
		delete(m.clusters, name)
		if m.traits.servesRemoved {
			m.handles[name] = c
		}
		if m.traits.leaksRemoved {
			m.removed = append(m.removed, c)
			continue
		}
		gone = append(gone, c)
	}
	var errs []error
	for _, t := range targets {
		if m.clusters[t.Cluster] != nil {
			continue
		}
		var before harness.View
		i := slices.IndexFunc(gone, func(c *cluster) bool { return c.target.Cluster == t.Cluster })
		changed := i >= 0
		if changed {
			// Cancel the old cluster first, so that it publishes no more views.
			gone[i].cancel()
			before = gone[i].state.last()
			if m.traits.keepsOldClients {
				m.removed = append(m.removed, gone[i])
				gone = slices.Delete(gone, i, i+1)
			}
		}
		c, err := m.open(t, m.traitsFor(t.Cluster, changed), before)
		if err != nil {
			errs = append(errs, fmt.Errorf("cluster %s: %w", t.Cluster, err))
			continue
		}
		m.clusters[t.Cluster] = c
		opened = append(opened, c)
	}
	return opened, gone, errors.Join(errs...)
}

// traitsFor returns the traits for a cluster that is being opened. changed means that it replaces a cluster of the same name, after a
// reload. The caller holds m.mu.
func (m *manager) traitsFor(name string, changed bool) traits {
	t := m.traits
	switch {
	case t.probesFirstCluster && name != m.initial[0],
		t.probesInitialClusters && !slices.Contains(m.initial, name),
		t.losesProbeOnChange && changed:
		t.probe = 0
	case t.restoresFirstCluster && name != m.initial[0]:
		t.ignoresRestore = true
	case t.idlesFirstCluster && name != m.initial[0],
		t.losesIdleOnChange && changed:
		t.idle = 0
	}
	return t
}

// unchanged reports whether a cluster opened for the old target can be kept for the new one.
func (m *manager) unchanged(was, now harness.Target) bool {
	if m.traits.keepsAddresses {
		now.Endpoints = was.Endpoints
	}
	if m.traits.keepsCredentials {
		now.TLS, now.Username, now.Password = was.TLS, was.Username, was.Password
	}
	return was.Equal(now)
}

// reorder records the order of the clusters, and reports whether it changed. The caller holds m.mu.
func (m *manager) reorder(targets []harness.Target) bool {
	before := m.order
	m.order = nil
	for _, t := range targets {
		m.order = append(m.order, t.Cluster)
	}
	return before != nil && !slices.Equal(before, m.order)
}

// View returns the last view of a cluster.
func (m *manager) View(cluster string) (harness.View, bool) {
	if m.traits.needsPrimary {
		// This is the mistake: with several clusters, primary returns nil, and the call panics.
		m.primary().state.last()
	}
	c := m.lookup(cluster)
	if c == nil {
		return harness.View{}, false
	}
	return c.state.last(), true
}

// lookup returns the cluster that View shows for a name, or nil.
func (m *manager) lookup(name string) *cluster {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.clusters[name]
	if m.traits.keepsHandles {
		if m.handles[name] == nil {
			m.handles[name] = c
		}
		return m.handles[name]
	}
	if c == nil && m.traits.servesRemoved {
		return m.handles[name]
	}
	return c
}

// primary returns the only cluster, or nil if there are several.
func (m *manager) primary() *cluster {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.clusters) != 1 {
		return nil
	}
	for _, c := range m.clusters {
		return c
	}
	return nil
}

// OwnKeys returns the manager's own key, if it has one.
func (m *manager) OwnKeys(string) []string {
	if m.traits.leaseTTL == 0 {
		return nil
	}
	return []string{m.ownKey()}
}

// ownPrefix returns the prefix that these managers register under. With the tidb workload it is TiProxy's.
func (m *manager) ownPrefix() string {
	if m.setup.Workload.Name == "tidb" {
		return "/topology/tiproxy/"
	}
	return "/owners/"
}

// ownKey returns the key under which the manager registers. Its address differs for each manager of a run, and avoids 127.0.10.9, which
// belongs to the other TiProxy in the tidb workload.
func (m *manager) ownKey() string {
	return fmt.Sprintf("%s127.0.10.%d:6000/info", m.ownPrefix(), 8+10*max(0, m.setup.Number-1))
}

// Close closes all clusters.
func (m *manager) Close() error {
	_, gone, err := m.replace(nil)
	m.mu.Lock()
	gone = append(gone, m.removed...)
	m.removed = nil
	m.mu.Unlock()
	return errors.Join(err, closeAll(gone))
}

// closeAll closes the clusters concurrently, or one at a time if the manager has the mistake closesOneByOne. It blocks until all are
// closed.
func closeAll(clusters []*cluster) error {
	errs := make([]error, len(clusters))
	var closing sync.WaitGroup
	for i, c := range clusters {
		closing.Go(func() { errs[i] = c.close() })
		if c.traits.closesOneByOne {
			closing.Wait()
		}
	}
	closing.Wait()
	return errors.Join(errs...)
}

// chanMutex is a mutex that may be held during requests. It is a channel, because blocking on a mutex stalls virtual time.
type chanMutex chan struct{}

func newChanMutex() chanMutex { return make(chanMutex, 1) }

// acquire takes the lock, and reports whether it did so before ctx ended.
func (l chanMutex) acquire(ctx context.Context) bool {
	select {
	case l <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (l chanMutex) release() { <-l }

// hold calls f with the lock held, unless ctx ends first.
func (l chanMutex) hold(ctx context.Context, f func()) {
	if l.acquire(ctx) {
		defer l.release()
		f()
	}
}
