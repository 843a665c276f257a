package managers

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file adjusts which keys and leases are required of a program that competes for a lock. program.FindLock finds that lock.

// Lock returns the lock that the instances of a program compete for. It is zero until the lock has been found.
func (g *Group) Lock() record.Lock {
	return runstate.FromRecord(g.Run.Recorder, func(r *record.Record) record.Lock { return r.Lock })
}

// lastLockPut returns the manager's latest write to the lock; zero if there is none.
func (m *Manager) lastLockPut() (last delivery.Put) {
	m.Recorder.Look(func(r *record.Record) {
		if l := r.DeliveryLog(r.Lock.Cluster); l != nil {
			for _, put := range l.LockPuts {
				if (delivery.Range{Key: r.Lock.Key, End: r.Lock.End}).Has(put.Key) {
					last = put
				}
			}
		}
	})
	return last
}

// withoutLock returns keys without those that an instance needs only while it holds the lock. If the holder keeps more keys than a standby
// does, the harness cannot tell which keys those are, so the result is empty.
func (g *Group) withoutLock(c *cluster.Cluster, keys []string) []string {
	if g.HolderHasMoreKeys.Load() {
		return nil
	}
	lock := cluster.LockRanges(c)
	return slices.DeleteFunc(keys, func(key string) bool { return delivery.Contains(lock, key) })
}
