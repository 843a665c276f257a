package managers

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has what the lock of a program changes about its keys and leases. programs.FindLock finds that lock.

// Lock returns the lock; zero until it is found.
func (g *Group) Lock() record.Lock {
	return run.FromRecord(g.Run.Recorder, func(r *record.Record) record.Lock { return r.Lock })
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

// withoutLock removes the keys that an instance needs only while it holds the lock. If the holder has more keys than a standby, it is
// unknown which those are, so none remains.
func (g *Group) withoutLock(c *cluster.Cluster, keys []string) []string {
	if g.HolderHasMoreKeys.Load() {
		return nil
	}
	lock := cluster.LockRanges(c)
	return slices.DeleteFunc(keys, func(key string) bool { return delivery.Contains(lock, key) })
}
