package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// RemainingLeases describes the managers' leases that still exist in the cluster.
func RemainingLeases(c *Cluster) (left []string) {
	var leases []clientv3.LeaseID
	_, err := Read(c.run.Context, c, func(ctx context.Context, d engine.Direct) (err error) {
		leases, err = Leases(ctx, c, d)
		return err
	})
	for _, id := range leases {
		left = append(left, delivery.LeaseName(int64(id), c.name))
	}
	slices.Sort(left)
	return append(left, c.describeReadError("leases", err)...)
}

// RemainingKeys describes those of the given keys that still exist in the cluster.
func RemainingKeys(c *Cluster, keys []string) (left []string) {
	_, missing, err := Lookup(c.run.Context, c, keys)
	if err != nil {
		return c.describeReadError("keys", err)
	}
	for _, key := range keys {
		if !slices.Contains(missing, key) {
			left = append(left, fmt.Sprintf("key %s in %s", format.Value(key), c.name))
		}
	}
	return left
}

// describeReadError returns a message that what could not be read. It returns nil if err is nil, or if the cluster has no leader, which is
// not the manager's fault.
func (c *Cluster) describeReadError(what string, err error) []string {
	if err == nil || errors.Is(err, errLeaderless) {
		return nil
	}
	return []string{fmt.Sprintf("%s of %s cannot be read: %v", what, c.name, err)}
}

// Leases lists the existing leases that the managers are responsible for: a manager received the response to the grant, and has not tried
// to revoke the lease. Leases from before the last restore are excluded, because the manager may have given them up long ago.
func Leases(ctx context.Context, c *Cluster, d engine.Direct) (ids []clientv3.LeaseID, err error) {
	resp, err := d.Client.Leases(ctx)
	if err != nil {
		return nil, err
	}
	return runstate.FromRecord(c.run.Recorder, func(r *record.Record) []clientv3.LeaseID {
		for _, l := range resp.Leases {
			if slices.ContainsFunc(r.Leases, func(lease record.Lease) bool {
				return lease.Cluster == c.name && lease.ID == int64(l.ID) && !lease.Returned &&
					r.History(c.name, lease.At) == r.History(c.name, r.End)
			}) {
				ids = append(ids, l.ID)
			}
		}
		return ids
	}), nil
}

// LoseLeases revokes the managers' leases, which are all but those of the workload and of a setup command. It blocks until they are
// revoked, or ctx ends.
func (c *Cluster) LoseLeases(ctx context.Context) error {
	found := false
	err := c.requestChange(ctx, "revoke the manager's leases", func(ctx context.Context, d engine.Direct) error {
		all, err := d.Client.Leases(ctx)
		if err != nil {
			return err
		}
		for _, l := range all.Leases {
			if c.ledger.hasGranted(l.ID) || c.setup.leases[l.ID] || l.ID == ControlLease {
				continue
			}
			found = true
			if err := Revoke(ctx, c, d, l.ID); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	if !found && c.run.Bare {
		const why = "LoseLease tested nothing: there was no lease"
		c.run.Recorder.AddRequirement(runstate.NewRequirement(runstate.Impact, c.Name(), record.Skipped, why))
	}
	return nil
}

// Kept returns the keys that the managers must maintain in the cluster: their own keys, and the keys of their locks. If the cluster cannot
// be read, which is common before a restore, Kept uses the lock keys that were last observed. It returns the read error only if it knows no
// key at all.
func (c *Cluster) Kept(ctx context.Context) (keys []string, err error) {
	keys = c.managers.OwnKeys(c)
	_, err = Read(ctx, c, func(ctx context.Context, d engine.Direct) error {
		for _, t := range LockRanges(c) {
			resp, err := d.Get(ctx, t.Key, clientv3.WithRange(t.End), clientv3.WithKeysOnly(), clientv3.WithSerializable())
			if err != nil {
				return err
			}
			for _, kv := range resp.Kvs {
				keys = append(keys, string(kv.Key))
			}
		}
		return nil
	})
	if err != nil {
		keys = append(keys, c.lastHeld()...)
	}
	if len(keys) == 0 {
		return nil, err
	}
	return keys, nil
}

// ErrNoKeys is the error of [Cluster.DeleteOwnKeys] if the managers currently have no key to delete.
const ErrNoKeys = runstate.SkipError("the manager has no keys or locks in the cluster")

// DeleteOwnKeys deletes the managers' own keys and ownership keys in the cluster. It blocks until they are deleted, or ctx ends.
func (c *Cluster) DeleteOwnKeys(ctx context.Context) error {
	keys, err := c.Kept(ctx)
	if err == nil && len(keys) == 0 {
		err = ErrNoKeys
	}
	if err != nil {
		return err
	}
	for _, key := range keys {
		deleted := func(ctx context.Context, d engine.Direct) error { return errOnly(d.Delete(ctx, key)) }
		if err := c.requestChange(ctx, "delete the manager's key "+key, deleted); err != nil {
			return err
		}
	}
	return nil
}
