package managers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file finds the keys and the TTL of a lock that Go code takes.

// firstClaimTimeout is how long code may take to claim a free lock on a healthy cluster.
const firstClaimTimeout = 30 * time.Second

// ErrNoLock means that the code has not claimed a lock on a healthy cluster.
var ErrNoLock = errors.New("it took no lock on a healthy cluster")

// FindLock starts an owner and a standby, and returns the keys of the lock that they compete for in the first cluster.
func (g *Group) FindLock() (keys delivery.Range, err error) {
	c := g.Clusters[0]
	began := g.Run.Elapsed()
	owner, _, err := g.Start()
	if err != nil {
		return keys, err
	}
	hasClaimed, err := g.Run.Await(firstClaimTimeout, func() bool { return owner.hasClaimed(c) })
	if err != nil {
		return keys, err
	}
	if !hasClaimed {
		return keys, owner.withLastError(c, ErrNoLock)
	}

	startTime := g.Run.Elapsed() - began
	standby := owner
	if !g.Kind.StartsOnce {
		if standby, _, err = g.Start(); err != nil {
			return keys, err
		}
	}
	// A standby that starts slowly gets as long as the owner has needed, so that its requests are known.
	if err := g.Run.Sleep(startTime + g.Run.Timing().Election); err != nil {
		return keys, err
	}

	locks, others, err := contendedLocks(c, owner, standby)
	if err != nil {
		return keys, err
	}
	// If the code takes several locks but claims only one, that is the one which makes the standby claim when it gets it.
	if all := slices.Concat(locks, others); len(all) > 1 && len(g.Workload.Locks) == 1 && !standby.hasClaimed(c) {
		if i := slices.IndexFunc(all, func(lock delivery.Range) bool { return g.handOver(c, lock, standby) }); i >= 0 {
			return all[i], nil
		}
	}

	const declare = "declare the lock by calling SetLocks on the candidate's workload"
	switch len(locks) {
	case 0:
		return keys, errors.New("it acts as the owner, but has taken no lock under a lease, and its instances share no key without one; " +
			"if it has a lock, " + declare)
	case 1:
		return locks[0], nil
	}
	return keys, fmt.Errorf("it competes for %s; %s", delivery.List(locks), declare)
}

func (m *Manager) hasClaimed(c *cluster.Cluster) bool {
	return runstate.FromRecord(m.Recorder, func(r *record.Record) bool {
		return slices.ContainsFunc(r.Owned, func(o record.Ownership) bool { return o.Cluster == c.Name() })
	})
}

func (m *Manager) withLastError(c *cluster.Cluster, err error) error {
	if view, _ := m.caps.View(c.Name()); view.Err != nil {
		return fmt.Errorf("%w; its last error: %w", err, view.Err)
	}
	return err
}

// TriedLocks returns the locks that the manager has tried to take in a cluster.
func (m *Manager) TriedLocks(c *cluster.Cluster) []delivery.Range {
	return QueryLog(m, c, func(l *delivery.Log) []delivery.Range { return slices.Clone(l.Locks) })
}

// contendedLocks returns the locks that the claims of two instances are probably about, and others that are possible too.
func contendedLocks(c *cluster.Cluster, owner, standby *Manager) (locks, others []delivery.Range, err error) {
	locks = delivery.CommonLocks(owner.TriedLocks(c), standby.TriedLocks(c))
	if len(locks) == 0 {
		locks, others, err = possibleLocks(c, owner, standby)
	}

	for i, lock := range locks {
		// A key that contains an ID is a place in a queue, and differs in the next run.
		if lock.End == "" && owner == standby && strings.Contains(request.Pattern(lock), "*") {
			locks[i] = folderOf(lock.Key)
		}
	}
	return locks, others, err
}

// possibleLocks returns what may be the lock if the standby has not tried to take any lock of the owner. locks are of the first of these
// kinds that occurs, and others are of the next kind:
//
//   - A lock that the owner has taken, since some standbys only read a lock while it is held.
//   - A folder in which both have a key under a lease. That is either a home-made queue, or the place where the instances register.
//   - A key without a lease that the standby reads. The owner may keep that key by rewriting it.
func possibleLocks(c *cluster.Cluster, owner, standby *Manager) (locks, others []delivery.Range, err error) {
	var folders []delivery.Range
	standbyFolders := standby.leasedFolders(c)
	locks = owner.TriedLocks(c)
	for folder, keys := range owner.leasedFolders(c) {
		if standbyFolders[folder] == nil {
			continue
		}
		folders = append(folders, folder)
		if len(keys) == 1 { // the owner's only key there is its place in the queue or its registration, and no lock of its own
			locks = slices.DeleteFunc(locks, func(lock delivery.Range) bool { return folder.Has(lock.Key) })
		}
	}
	slices.SortFunc(folders, func(a, b delivery.Range) int { return strings.Compare(a.Key, b.Key) })

	if len(locks) > 0 {
		return locks, folders, nil
	}
	unleased, err := standby.unleasedKeysRead(c)
	if len(folders) > 0 {
		return folders, unleased, err
	}
	return unleased, nil, err
}

// leasedFolders returns the keys that the manager has put under a lease, by their folder. A key that is in no folder stands for itself.
func (m *Manager) leasedFolders(c *cluster.Cluster) map[delivery.Range][]string {
	folders := map[delivery.Range][]string{}
	for _, event := range QueryLog(m, c, func(l *delivery.Log) []delivery.LeaseEvent { return l.LeaseEvents }) {
		folder := folderOf(event.Keys.Key)
		if len(folder.Key) <= 1 {
			folder = event.Keys
		}
		if event.Action == delivery.PutKey && !slices.Contains(folders[folder], event.Keys.Key) {
			folders[folder] = append(folders[folder], event.Keys.Key)
		}
	}
	return folders
}

// unleasedKeysRead returns the keys that the manager has read or watched by their exact name, and that exist without a lease. It leaves
// out the workload's keys.
func (m *Manager) unleasedKeysRead(c *cluster.Cluster) (unleased []delivery.Range, err error) {
	var keys []string
	for _, r := range QueryLog(m, c, (*delivery.Log).Requested) {
		if _, isOfWorkload := m.group.Workload.Keys[r.Key]; r.End == "" && !isOfWorkload {
			keys = append(keys, r.Key)
		}
	}
	slices.Sort(keys)

	existing, _, err := cluster.Lookup(m.run.Context, c, slices.Compact(keys))
	for _, kv := range existing {
		if kv.Lease == 0 {
			unleased = append(unleased, delivery.Range{Key: string(kv.Key)})
		}
	}
	return unleased, err
}

func folderOf(key string) delivery.Range {
	folder := key[:strings.LastIndex(key, "/")+1]
	return delivery.Range{Key: folder, End: clientv3.GetPrefixRangeEnd(folder)}
}

// handOver deletes a lock's oldest key, and reports whether the standby then claims a lock. It keeps deleting that key, because the owner
// may put it back before a standby that polls has found it missing.
func (g *Group) handOver(c *cluster.Cluster, lock delivery.Range, standby *Manager) bool {
	var oldest string
	deleteOldest := func(ctx context.Context, d engine.Direct) error {
		if oldest == "" {
			end := clientv3.WithRange(max(lock.End, lock.Key+"\x00"))
			queue, err := d.Get(ctx, lock.Key, end, clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
			if err != nil || len(queue.Kvs) == 0 {
				return err
			}
			oldest = string(queue.Kvs[0].Key)
		}
		_, err := d.Delete(ctx, oldest)
		return err
	}

	hasClaimed, _ := g.Run.Await(firstClaimTimeout, func() bool {
		if standby.hasClaimed(c) {
			return true
		}
		_ = c.Do(g.Run.Context, deleteOldest) // if this fails, the standby does not claim
		return false
	})
	return hasClaimed
}

// learnLockTTL sets Timing.LeaseTTL to the TTL that etcd has granted for the manager's locks, whatever the candidate has declared. If the
// manager also has own keys, whose TTL is the declared one, it only raises the TTL.
func (m *Manager) learnLockTTL() {
	var ttl time.Duration
	hasOwnKeys := false
	for _, c := range m.group.Clusters {
		for _, one := range m.group.Running() {
			ttl = max(ttl, one.lockTTL(c))
		}
		hasOwnKeys = hasOwnKeys || len(m.ownKeys(c)) > 0
	}

	declared := m.run.Timing().LeaseTTL
	switch {
	case ttl == 0, ttl == declared, ttl < declared && hasOwnKeys:
	case ttl > delivery.MaxLease:
		// No run can wait for such a lease, so the lock stays without an owner once its owner has gone.
		m.run.UpdateTiming(func(t *bound.Timing) { t.LeaseTTL = max(t.LeaseTTL, time.Minute) })
		if m.group.LongLeaseReason == "" {
			m.group.LongLeaseReason = describeLongLease(m.group.Clusters[0], m.group.Workload.Locks[0].Prefix, ttl)
			m.NoteUntested(runstate.Owner, "a takeover after the lease has expired: "+m.group.LongLeaseReason)
		}
	default:
		m.run.UpdateTiming(func(t *bound.Timing) { t.LeaseTTL, t.Refresh = ttl, ttl/3 })
		m.run.Note("the lease of the lock has a TTL of %v", ttl)
	}
}

// lockTTL returns the longest TTL among the manager's leases that have had a key of a lock; zero if there is none.
func (m *Manager) lockTTL(c *cluster.Cluster) (longest time.Duration) {
	locks := cluster.LockRanges(c)
	m.Recorder.Look(func(r *record.Record) {
		log := r.DeliveryLog(c.Name())
		if log == nil {
			return
		}
		for _, h := range r.Holdings {
			if h.Cluster == c.Name() {
				longest = max(longest, log.LeaseTTL(h.Lease))
			}
		}
		// The harness polls the keys, so it may have missed one that existed only briefly.
		for _, put := range log.LockPuts {
			if delivery.Contains(locks, put.Key) {
				longest = max(longest, put.TTL)
			}
		}
	})
	return longest
}

// HasSafeLockKey reports whether a lock in the cluster has a key under no lease, or under a lease of the manager that is not about to
// expire.
func (m *Manager) HasSafeLockKey(cluster string) bool {
	return runstate.FromRecord(m.Recorder, func(r *record.Record) bool {
		isSafe := func(id int64) bool {
			ttl := r.DeliveryLog(cluster).LeaseTTL(id)
			return slices.ContainsFunc(r.Leases, func(l record.Lease) bool { return l.ID == id && r.End-l.Renewed < ttl*3/4 })
		}
		return slices.ContainsFunc(r.Holdings, func(h record.Holding) bool {
			exists := h.Cluster == cluster && h.To < 0
			return exists && (h.Lease == 0 || isSafe(h.Lease))
		})
	})
}
