// Package multicluster follows the keys under one prefix in several etcd clusters, whose list may change at any time. Each cluster has its
// own client and goroutine, so a fault in one cluster does not delay the others.
//
// The package uses a plain watch, so its keys can be stale without an error. known-failures.txt says when that happens.
package multicluster

import (
	"context"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Manager follows the keys under Prefix in a set of clusters. Its methods are safe for concurrent use.
type Manager struct {
	Prefix string

	mu       sync.Mutex
	clusters map[string]*cluster
	closed   bool
	running  sync.WaitGroup
}

// Apply replaces the set of clusters with configs, which is keyed by cluster name. It does not wait for any cluster. A cluster whose
// endpoints or credentials have changed gets a new client, and keeps its snapshot until that client has read the keys.
func (m *Manager) Apply(configs map[string]clientv3.Config) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}
	next := map[string]*cluster{}
	for name, config := range configs {
		switch old := m.clusters[name]; {
		case old == nil:
			next[name] = m.start(config, &Snapshot{})
		case sameConnection(old.config, config):
			next[name] = old
		default:
			next[name] = m.start(config, old.snapshot.Load())
		}
	}
	m.replace(next)
}

// Snapshot returns the last known state of a cluster from memory, or false if the manager has no such cluster.
func (m *Manager) Snapshot(name string) (Snapshot, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.clusters[name]; c != nil {
		return *c.snapshot.Load(), true
	}
	return Snapshot{}, false
}

// Close removes all clusters, and waits until their clients are closed. After Close, Apply does nothing.
func (m *Manager) Close() {
	m.mu.Lock()
	m.closed = true
	m.replace(nil)
	m.mu.Unlock()
	m.running.Wait()
}

func (m *Manager) start(config clientv3.Config, initial *Snapshot) *cluster {
	ctx, stop := context.WithCancel(context.Background())
	config.Endpoints = slices.Clone(config.Endpoints) // the caller may reuse its slice for the next Apply
	c := &cluster{prefix: m.Prefix, config: config, stop: stop}
	c.snapshot.Store(initial)
	m.running.Go(func() { c.run(ctx) })
	return c
}

// replace makes next the set of clusters, and stops the clusters that are not in it. The caller holds m.mu.
func (m *Manager) replace(next map[string]*cluster) {
	for name, c := range m.clusters {
		if next[name] != c {
			c.stop()
		}
	}
	m.clusters = next
}

// sameConnection reports whether two configs have the same TLS pointer, login and endpoints, in any order.
func sameConnection(a, b clientv3.Config) bool {
	sameLogin := a.Username == b.Username && a.Password == b.Password
	sameEndpoints := slices.Equal(slices.Sorted(slices.Values(a.Endpoints)), slices.Sorted(slices.Values(b.Endpoints)))
	return a.TLS == b.TLS && sameLogin && sameEndpoints
}
