package program

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file finds the lock of a program whose leadership shows only through --leads or --works. The lock is the key range that two
// instances both try to acquire in their etcd traffic.

// lockCluster returns the first cluster in which the manager has tried to take a lock. Failing that, it returns the first cluster that has
// answered the manager, or else the group's first cluster.
func lockCluster(g *managers.Group, m *managers.Manager) *cluster.Cluster {
	clusters := g.Clusters
	i := slices.IndexFunc(clusters, func(c *cluster.Cluster) bool { return len(m.TriedLocks(c)) > 0 })
	if i < 0 {
		i = slices.IndexFunc(clusters, func(c *cluster.Cluster) bool {
			return managers.QueryLog(m, c, func(l *delivery.Log) bool { return l.Heard > 0 })
		})
	}
	return clusters[max(i, 0)]
}

// ObserveLock records the lock as soon as it is unambiguous: the user has named it, or the first instance has tried to take only one. The
// second instance can then be checked from its start. It is a usage error if there is no candidate at all.
func ObserveLock(g *managers.Group, m *managers.Manager) error {
	c := lockCluster(g, m)
	tried := m.TriedLocks(c)
	keys, err := chooseLock(g.Workload.Locks[0].Prefix, tried, nil)
	switch {
	case err == nil:
		m.Recorder.Lock(record.Lock{Cluster: c.Name(), Key: keys.Key, End: keys.End})
	case len(tried) == 0:
		return runstate.Usage(err)
	}
	return nil
}

// FindLock chooses and records the lock for which m and rival contend. It first waits until rival has caught up with m's locks, watches and
// leased keys, or has settled. Anything that only m does is taken to be the leader's job, and is not required of a standby.
func FindLock(g *managers.Group, m, rival *managers.Manager) error {
	c := lockCluster(g, m)
	started := g.Run.Elapsed()
	unfollowed := func() []delivery.Range {
		followed := managers.QueryLog(rival, c, (*delivery.Log).Followed)
		return slices.DeleteFunc(managers.QueryLog(m, c, (*delivery.Log).Open), func(r delivery.Range) bool {
			return slices.Contains(followed, r) || delivery.Contains(m.TriedLocks(c), r.Key)
		})
	}
	if _, err := g.Run.Await(m.SettleTimeout(), func() bool {
		first, second := m.TriedLocks(c), rival.TriedLocks(c)
		contends := len(delivery.CommonLocks(first, second)) > 0 && len(second) >= len(first)
		return contends && len(unfollowed()) == 0 && leasedKeys(rival, c) >= leasedKeys(m, c) ||
			g.Run.Elapsed()-started > g.Run.Bounds().Election() && rival.Settled()
	}); err != nil {
		return err
	}
	keys, err := chooseLock(g.Workload.Locks[0].Prefix, m.TriedLocks(c), rival.TriedLocks(c))
	if err != nil {
		return runstate.Usage(err)
	}
	if known := g.Lock(); known.Key != keys.Key || known.End != keys.End {
		m.Recorder.Lock(record.Lock{Cluster: c.Name(), Key: keys.Key, End: keys.End})
	}
	holderOnly := unfollowed()
	for _, one := range []*managers.Manager{m, rival} {
		one.Recorder.UpdateDeliveryLog(c.Name(), func(l *delivery.Log) { l.HolderOnly = holderOnly })
	}
	g.HolderHasMoreKeys.Store(leasedKeys(rival, c) < leasedKeys(m, c))

	held, err := g.Run.Await(g.Run.Bounds().Election(), func() bool {
		return delivery.Contains(m.TriedLocks(c), keys.Key) || runstate.FromRecord(m.Recorder, func(r *record.Record) bool {
			return len(r.Turns()) > 0
		})
	})
	if !held && err == nil {
		err = runstate.Usage(fmt.Errorf("--owns: the program acts as the leader, and %s has no key %s under a lease%s", c, keys,
			attemptsSuffix(m.TriedLocks(c))))
	}
	return err
}

// leasedKeys counts the keys that the manager has attached to leases, not counting the keys of locks.
func leasedKeys(m *managers.Manager, c *cluster.Cluster) int {
	tried := m.TriedLocks(c)
	keys := slices.Concat(m.MaintainedKeys(c), managers.QueryLog(m, c, (*delivery.Log).UnrenewedKeys))
	return len(slices.DeleteFunc(keys, func(key string) bool { return delivery.Contains(tried, key) }))
}

// chooseLock returns the key range of the lock. prefix is the lock that the user has named, if any. first and rival are the locks that the
// two instances have tried to take. rival may be empty, because some standbys only read a lock while another instance holds it.
func chooseLock(prefix string, first, rival []delivery.Range) (delivery.Range, error) {
	if prefix != "" {
		for _, key := range []string{prefix, prefix + "/"} {
			if i := slices.IndexFunc(first, func(r delivery.Range) bool { return r.Key == key }); i >= 0 {
				return first[i], nil
			}
		}
		return delivery.Range{Key: prefix, End: clientv3.GetPrefixRangeEnd(prefix)}, nil
	}
	const name = "name the lock with --owns, such as --owns leader="
	both := delivery.CommonLocks(first, rival)
	switch {
	case len(first) == 0:
		return delivery.Range{}, errors.New("the program acts as the leader, but has taken no lock in etcd: " +
			"it has neither called Lock or " +
			"Campaign, nor created a key under a lease if it was absent. If it elects its leader in another way, " + name + "/election/")
	case len(both) == 1:
		return both[0], nil
	case len(first) == 1 && len(rival) == 0:
		return first[0], nil
	case len(both) > 1:
		return delivery.Range{}, fmt.Errorf("both instances contend for several keys, %s: %s%s", delivery.List(both), name,
			strings.Trim(delivery.Range{Key: both[0].Key}.String(), `"`))
	}
	return delivery.Range{}, fmt.Errorf("the two instances contend for no key, and any of %s could be the lock: %s/election/",
		delivery.List(slices.Concat(first, rival)), name)
}

// attemptsSuffix lists the locks that a program has tried to take, as the end of a sentence.
func attemptsSuffix(locks []delivery.Range) string {
	if len(locks) == 0 {
		return ""
	}
	return "; it has tried to take " + delivery.List(locks)
}
