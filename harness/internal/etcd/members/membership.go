package members

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// change runs one membership change at a time, limited by the start timeout.
func (c *Cluster[M]) change(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	select {
	case c.changing <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("cluster %s is still adding or removing a member: %w", c.Name, ctx.Err())
	}
	defer func() { <-c.changing }()
	return do(ctx)
}

// Add adds a new member to the cluster, through a member that runs, and blocks until the new one serves.
func (c *Cluster[M]) Add(ctx context.Context, name string) error { return c.add(ctx, name, false) }

// AddLearner is Add for a learner.
func (c *Cluster[M]) AddLearner(ctx context.Context, name string) error {
	return c.add(ctx, name, true)
}

func (c *Cluster[M]) add(ctx context.Context, name string, learner bool) error {
	return c.change(ctx, func(ctx context.Context) error {
		if _, err := c.Member(name); err == nil {
			return fmt.Errorf("cluster %s has a member %q already", c.Name, name)
		}
		m, err := c.New(name)
		if err != nil {
			return err
		}
		if err := c.addToMemberList(ctx, m, learner); err != nil {
			m.Close()
			return err
		}
		c.join(m)
		return c.startListed(ctx, m)
	})
}

// Remove takes a member out of the cluster, through one that runs, stops it and deletes its data.
func (c *Cluster[M]) Remove(ctx context.Context, name string) error {
	return c.change(ctx, func(ctx context.Context) error {
		m, err := c.removeAndWipe(ctx, name)
		if err != nil {
			return err
		}
		c.mu.Lock()
		c.members = slices.DeleteFunc(c.members, func(o M) bool { return o.Base() == m.Base() })
		c.mu.Unlock()
		m.Close()
		return nil
	})
}

// Wipe removes a member from the cluster, stops it, deletes its data and adds it again under its name and addresses.
func (c *Cluster[M]) Wipe(ctx context.Context, name string) error {
	return c.change(ctx, func(ctx context.Context) error {
		m, err := c.removeAndWipe(ctx, name)
		if err != nil {
			return err
		}
		if err := c.addToMemberList(ctx, m, false); err != nil {
			return err
		}
		return c.startListed(ctx, m)
	})
}

// startListed starts a member that has just been added to etcd's member list, and blocks until it serves or ctx ends. The member is started
// even if ctx has already ended, because etcd would otherwise keep a dead voter of which the harness knows nothing.
func (c *Cluster[M]) startListed(ctx context.Context, m M) error {
	serving, err := m.Begin(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	return serving(ctx)
}

// addToMemberList adds a member without data to etcd's member list, and prepares it to start. If m is being added again after a wipe, it
// still has its old ID when this function is called.
func (c *Cluster[M]) addToMemberList(ctx context.Context, m M, learner bool) error {
	members := c.membership()
	members.Before, members.Learner = m.Base().id.Load(), learner
	joined, err := members.Announce(ctx, m.Base().PeerURL)
	if err != nil {
		return fmt.Errorf("add member %s: %w", m, err)
	}
	m.Base().id.Store(joined.ID)
	return m.Join(joined.ClusterID)
}

// removeAndWipe removes a member from the member list, stops it and deletes its data.
func (c *Cluster[M]) removeAndWipe(ctx context.Context, name string) (M, error) {
	m, err := c.Member(name)
	if err != nil {
		return m, err
	}
	m.Base().Leaving.Store(true)
	defer m.Base().Leaving.Store(false)
	if err := c.membership().Expel(ctx, name, m.Base().id.Load()); err != nil {
		return m, fmt.Errorf("remove member %s: %w", m, err)
	}
	if err := m.Kill(ctx); err != nil {
		return m, err
	}
	return m, os.RemoveAll(m.Base().Dir)
}

// membership returns the helper that changes the member list.
func (c *Cluster[M]) membership() engine.Membership {
	var names []string
	for _, m := range c.Members() {
		names = append(names, m.Base().Name)
	}
	return engine.Membership{Members: c, Names: names, Timing: c.Env.Timing}
}

// initialMmapSize is how much of a database is mapped into memory while it is restored, in bytes. The database may grow beyond it.
const initialMmapSize = 1 << 24

// Restore replaces the data of all members with a backup: a file with the response to etcd's Snapshot call. All members must be stopped. It
// does the equivalent of etcdutl snapshot restore for each, and starts them. They then have the IDs of founding members.
func (c *Cluster[M]) Restore(ctx context.Context, backup string) error {
	return c.RestoreBumped(ctx, backup, 0)
}

// RestoreBumped is Restore with etcdutl's --bump-revision and --mark-compacted. A bump of zero leaves both out.
func (c *Cluster[M]) RestoreBumped(ctx context.Context, backup string, bump uint64) error {
	return c.change(ctx, func(ctx context.Context) error {
		for _, m := range c.Members() {
			if m.Runs() {
				return fmt.Errorf("restore cluster %s: member %s runs", c.Name, m)
			}
		}
		for _, m := range c.Members() {
			if err := c.restore(m.Base(), backup, bump); err != nil {
				return fmt.Errorf("restore member %s: %w", m, err)
			}
		}
		c.mu.Lock()
		for _, w := range c.wires {
			w.Forget()
		}
		c.mu.Unlock()
		return c.start(ctx, c.Members()...)
	})
}

func (c *Cluster[M]) restore(m *Member, backup string, bump uint64) error {
	if err := os.RemoveAll(m.Dir); err != nil {
		return err
	}
	return errors.Join(m.setInitialID(), snapshot.NewV3(c.Env.Log).Restore(snapshot.RestoreConfig{
		SnapshotPath: backup, Name: m.Name, OutputDataDir: m.Dir, PeerURLs: []string{m.PeerURL},
		InitialCluster: c.InitialCluster(), InitialClusterToken: c.Name, InitialMmapSize: initialMmapSize,
		RevisionBump: bump, MarkCompacted: bump > 0,
	}))
}
