package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// Upgrade sets the etcd version that each member runs after its next start. The engine must support several versions. For the previous
// minor version, it first prepares the cluster, like etcdctl downgrade enable.
func (c *Cluster) Upgrade(ctx context.Context, version string) error {
	several, ok := c.servers.(engine.Versions)
	if !ok {
		return runstate.SkipError("this engine has one version of etcd; on Linux, use --etcd to run members of any version as processes")
	}
	found, err := several.Version(version)
	switch {
	case err != nil && version == engine.Next:
		return runstate.SkipError(err.Error())
	case err != nil:
		return err
	}
	if err := c.enableDowngrade(ctx, semver.New(found)); err != nil {
		return err
	}
	several.Upgrade(found)
	return nil
}

// enableDowngrade lets a cluster go back to an earlier minor version, and blocks until all members have adapted their data, which takes a
// few seconds.
func (c *Cluster) enableDowngrade(ctx context.Context, wanted *semver.Version) error {
	back, minor := false, fmt.Sprintf("%d.%d.", wanted.Major, wanted.Minor)
	err := c.Do(ctx, func(ctx context.Context, d engine.Direct) error {
		now, err := d.Client.Status(ctx, "")
		if err != nil {
			return err
		}
		if back = wanted.Minor < semver.New(now.Version).Minor; !back {
			return nil
		}
		_, err = d.Downgrade(ctx, clientv3.DowngradeEnable, minor+"0")
		return err
	})
	if err != nil || !back {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err = runstate.PollUntil(ctx, time.Second, func() bool {
		return !slices.ContainsFunc(c.Members(), func(m *Member) bool {
			d, err := m.Direct()
			if err != nil {
				return true
			}
			now, err := d.Client.Status(ctx, "")
			return err != nil || !strings.HasPrefix(now.StorageVersion, minor)
		})
	})
	if err != nil {
		return fmt.Errorf("not all members of %s have adapted their data to etcd %s0: %w", c, minor, err)
	}
	return nil
}
