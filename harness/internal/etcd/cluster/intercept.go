package cluster

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
)

// Requests returns the interceptor of the managers' requests to a cluster.
func Requests(c *Cluster) *rpc.Requests { return c.requests }

// OnHeal registers f to be called by [Heal]. A fault that normally ends by itself uses it to clean up, and to stop waiting for a request
// that never came.
func OnHeal(c *Cluster, f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onHeal = append(c.onHeal, f)
}

// Heal calls the functions of [OnHeal], in order and once each.
func Heal(c *Cluster) {
	for _, f := range TakeHeals(c) {
		f()
	}
}

// TakeHeals removes the functions of [OnHeal], and returns them.
func TakeHeals(c *Cluster) []func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.onHeal
	c.onHeal = nil
	return all
}

// compactAhead creates two new revisions and compacts the history up to the second, so that no watch can resume from the revision that it
// had reached. It returns the compacted revision.
func (c *Cluster) compactAhead(ctx context.Context) (revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.run.Bounds().LostLeader())
	defer cancel()
	const key = tracePrefix + "/compaction"
	err = c.requestChange(ctx, "compact the history", func(ctx context.Context, d engine.Direct) error {
		if _, err := d.Put(ctx, key, ""); err != nil {
			return err
		}
		deleted, err := d.Delete(ctx, key)
		if err != nil {
			return err
		}
		revision = deleted.Header.Revision
		return errOnly(d.Compact(ctx, revision))
	})
	return revision, err
}

// disconnect closes the connections of a manager to a member. An engine that cannot tell managers apart closes those of all clients.
func (c *Cluster) disconnect(manager int, member string) {
	type managerLinks interface {
		CutManager(manager int, member string)
	}

	if links, ok := c.servers.(managerLinks); ok {
		links.CutManager(manager, member)
		return
	}
	c.servers.CutClients(member)
}
