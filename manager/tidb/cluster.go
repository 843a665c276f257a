package tidb

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/guard"
)

// cluster interprets the views of one cluster during one tenure, one after another. Manager.mu guards it.
type cluster struct {
	name      string
	log       *zap.Logger
	tenure    uint64
	clusterID uint64
	// servers holds the servers under each prefix. An info key describes a server, and a ttl key, under a lease, says that it is up.
	servers     map[string]*values[Backend]
	checkpoints values[Checkpoint]
	// lastErr is the error of the manager's latest view.
	lastErr error
	view    View
}

func newCluster(cfg Config, name string, v manager.View) *cluster {
	c := &cluster{
		name: name, log: cfg.logger().With(zap.String("cluster", name)), tenure: v.Tenure, clusterID: v.ClusterID,
		servers: make(map[string]*values[Backend]), checkpoints: values[Checkpoint]{parse: parseCheckpoint},
		view: View{Err: manager.ErrPending},
	}
	for _, prefix := range cfg.backendPrefixes() {
		c.servers[prefix] = &values[Backend]{parse: parseBackend}
	}
	return c
}

// matches reports whether a view is from the same tenure and the same etcd cluster as the earlier views.
func (c *cluster) matches(v manager.View) bool {
	return c.tenure == v.Tenure && (c.clusterID == 0 || c.clusterID == v.ClusterID)
}

// update converts the manager's next view to a TiDB view.
func (c *cluster) update(v manager.View) View {
	c.clusterID = v.ClusterID
	next := View{
		Revision: v.Revision, Healthy: v.Healthy, Endpoint: v.Prefixes[topologyPrefix].Endpoint, Err: c.view.Err,
		Checkpoints: make(map[string]uint64),
	}
	switch {
	case v.Err != c.lastErr && v.Err != nil:
		next.Err = v.Err
	case v.Revision > 0 && errors.Is(next.Err, manager.ErrPending):
		next.Err = nil
	}
	c.lastErr = v.Err

	refused := c.checkpoints.update(c.name, v.Prefixes[checkpointPrefix])
	next.checkpoints = c.checkpoints.keys
	for key, checkpoint := range next.checkpoints {
		if checkpoint.valid != nil {
			next.Checkpoints[strings.TrimSuffix(strings.TrimPrefix(key, checkpointPrefix), checkpointSuffix)] = checkpoint.valid.Value
		}
	}
	var live []Backend
	for prefix, servers := range c.servers {
		watched := v.Prefixes[prefix]
		refused = append(refused, servers.update(c.name, watched)...)
		live = append(live, liveBackends(servers.keys, watched)...)
	}
	next.Backends = byAddress(live)

	slices.SortFunc(refused, func(a, b *MalformedError) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, err := range refused {
		c.log.Warn("value ignored", err.Fields(zap.Error(err))...)
		next.Err = err
	}
	c.view = next
	return next
}

// liveBackends returns the servers that have both keys.
func liveBackends(infos map[string]keyState[Backend], watched guard.Snapshot) (live []Backend) {
	for key, info := range infos {
		if _, alive := watched.Values[strings.TrimSuffix(key, "info")+"ttl"]; alive && info.valid != nil {
			live = append(live, *info.valid)
		}
	}
	return live
}

// byAddress joins the servers of all prefixes. If several have the same address, the first one wins, in order of keyspace name; a server
// without a keyspace comes first.
func byAddress(live []Backend) map[string]Backend {
	slices.SortFunc(live, func(a, b Backend) int { return cmp.Compare(a.Keyspace, b.Keyspace) })
	joined := make(map[string]Backend, len(live))
	for _, backend := range live {
		if _, taken := joined[backend.Address]; !taken {
			joined[backend.Address] = backend
		}
	}
	return joined
}
