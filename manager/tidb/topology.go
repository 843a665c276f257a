package tidb

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/stormwatch/stormwatch/manager"
)

// Topology returns the backends of all clusters, by cluster/address, so that an address that occurs in two clusters is
// two backends. It does not block, and no cluster delays the result of another. The backends of a cluster are marked stale
// if its topology watch is not attached to a member, or if the last proof that they are complete is older than
// Config.StaleAfter. It needs no permission to read the checkpoints.
//
// A cluster that has never answered has no backends in the result. Topology returns an error, which wraps each cluster's error, only if
// there are clusters and none of them has ever answered. Without clusters the map is empty. If the manager is closed, the error is
// [manager.ErrClosed]. The caller owns the map, and the labels of its backends.
func (m *Manager) Topology() (map[string]Backend, error) {
	if _, err := m.Cluster(""); err != nil {
		return nil, err
	}
	now := time.Now()
	merged := make(map[string]Backend)
	clusters := m.Clusters()
	var errs []error
	for _, name := range clusters {
		backends, proven, err := m.backends(name)
		if err != nil {
			errs = append(errs, fmt.Errorf("cluster %q: %w", name, err))
			continue
		}

		stale := now.Sub(proven) > m.cfg.StaleAfter
		for address, backend := range backends {
			backend.Cluster, backend.Stale = name, stale
			backend.Labels = maps.Clone(backend.Labels)
			merged[name+"/"+address] = backend
		}
	}
	if len(errs) > 0 && len(errs) == len(clusters) {
		return nil, errors.Join(errs...)
	}
	return merged, nil
}

// backends returns a cluster's backends and when they were last known to be complete, or an error if they have never been read.
func (m *Manager) backends(name string) (map[string]Backend, time.Time, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.cluster(name)
	for _, prefix := range m.cfg.backendPrefixes() {
		if s := c.base.Prefixes[prefix]; s.Revision == 0 {
			return nil, time.Time{}, cmp.Or(s.Err, manager.ErrPending)
		}
	}
	return c.current.backends.Freeze(), m.backendsProven(c.latest()), nil
}

// backendsProven returns when the backends were last known to be complete; zero if a watch on them is not attached to a member, or
// has yet to read the cluster after a restore.
func (m *Manager) backendsProven(v manager.View) time.Time {
	proven := v.Prefixes[topologyPrefix].Proven
	for _, prefix := range m.cfg.backendPrefixes() {
		s := v.Prefixes[prefix]
		if s.Endpoint == "" || outdated(v, prefix) {
			return time.Time{}
		}
		if s.Proven.Before(proven) {
			proven = s.Proven
		}
	}
	return proven
}
