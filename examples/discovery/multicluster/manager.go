// Package multicluster discovers services in several etcd clusters, whose list may change at any time. Each cluster has its own guarded
// watch, so a fault in one does not delay the others. manager_test.go runs the package through Stormwatch's scenarios.
// Like package guard, it is not for production.
package multicluster

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/stormwatch/stormwatch/manager/guard"
)

// Manager follows the keys under one prefix in each of its clusters. Its methods are safe for concurrent use.
type Manager struct {
	prefix   string
	clusters atomic.Pointer[map[string]*cluster] // replaced as a whole, so that readers never wait for a reload
	reload   chan struct{}                       // a lock for Apply and Close; waiting for a mutex would stop virtual time
	closed   bool                                // guarded by reload
}

// New returns a manager without clusters.
func New(prefix string) *Manager {
	m := &Manager{prefix: prefix, reload: make(chan struct{}, 1)}
	m.clusters.Store(&map[string]*cluster{})
	return m
}

// Apply replaces the set of clusters with configs, which is keyed by cluster name. It does not wait for any cluster to respond. If a config
// is invalid, Apply leaves that cluster as it was, applies the others, and returns an error.
func (m *Manager) Apply(configs map[string]guard.Config) error {
	m.reload <- struct{}{}
	defer func() { <-m.reload }()
	if m.closed {
		return errors.New("manager is closed")
	}

	current := *m.clusters.Load()
	next := map[string]*cluster{}
	var errs []error
	for name, config := range configs {
		c, err := update(current[name], config, m.prefix)
		if err != nil {
			errs = append(errs, fmt.Errorf("cluster %s: %w", name, err))
		}
		if c != nil {
			next[name] = c
		}
	}
	m.replace(next)
	return errors.Join(errs...)
}

// View returns the state of a cluster from memory, or false if the manager has no such cluster.
func (m *Manager) View(name string) (guard.Snapshot, bool) {
	c, ok := (*m.clusters.Load())[name]
	if !ok {
		return guard.Snapshot{}, false
	}
	return c.snapshot(), true
}

// Instance is an instance of a service. Different clusters may use the same key.
type Instance struct{ Cluster, Key, Address string }

// Instances returns the instances of all clusters, in no order. A cluster that is unreachable keeps its last known instances.
func (m *Manager) Instances() []Instance {
	var all []Instance
	for name, c := range *m.clusters.Load() {
		for key, value := range c.snapshot().Values {
			all = append(all, Instance{Cluster: name, Key: key, Address: value.Value})
		}
	}
	return all
}

// Close releases all connections and goroutines. A cluster that hangs delays it by at most [guard.CloseGrace].
func (m *Manager) Close() error {
	m.reload <- struct{}{}
	defer func() { <-m.reload }()

	m.closed = true
	m.replace(nil)
	return nil
}

// replace publishes next, and then closes the clients that are no longer used, all at once so that their delays do not add up.
func (m *Manager) replace(next map[string]*cluster) {
	previous := *m.clusters.Swap(&next)
	var closing sync.WaitGroup
	for name, c := range previous {
		if next[name] != c {
			closing.Go(func() { c.client.Close() })
		}
	}
	closing.Wait()
}

// cluster is the watch of one cluster with one config.
type cluster struct {
	config    guard.Config
	client    *guard.Client
	watch     *guard.Watch
	inherited guard.Snapshot // the last snapshot with the previous config, if there was one
}

// update returns a cluster that continues from old, which may be nil. It returns old itself if the config is the same or invalid.
func update(old *cluster, config guard.Config, prefix string) (*cluster, error) {
	c := &cluster{config: config}
	if old != nil {
		if sameConnection(old.config, config) {
			return old, nil
		}
		config.Predecessor = old.client // so that snapshot can compare History across both watches
	}
	client, err := guard.Open(config)
	if err != nil {
		return old, err
	}

	if old != nil {
		// Stop the old watch first. Otherwise a reader could see newer data from it than the new cluster inherits.
		old.watch.Close()
		c.inherited = old.snapshot()
	}
	c.client = client
	c.watch = client.Watch(prefix, nil)
	return c, nil
}

// snapshot returns the inherited keys until the watch has caught up with them, so that a reload neither empties the view nor rolls it back.
func (c *cluster) snapshot() guard.Snapshot {
	s := c.watch.Snapshot()
	isBehind := s.History <= c.inherited.History && s.Revision < c.inherited.Revision
	if s.Revision > 0 && !isBehind {
		return s
	}

	last := c.inherited
	last.Healthy = false
	last.Err = s.Err
	return last
}

// sameConnection reports whether two configs have the same TLS, login and endpoints, in any order. Apply ignores other changes.
func sameConnection(a, b guard.Config) bool {
	sameLogin := a.Username == b.Username && a.Password == b.Password
	sameEndpoints := slices.Equal(slices.Sorted(slices.Values(a.Endpoints)), slices.Sorted(slices.Values(b.Endpoints)))
	return a.TLS == b.TLS && sameLogin && sameEndpoints
}
