package cluster

import "github.com/stormwatch/stormwatch/harness/internal/model/delivery"

// KeepQuiet keeps [Rewrite] and the templates from updating the keys of a range. A cluster has one quiet range at a time, and resume does
// nothing once another has replaced this one.
func KeepQuiet(c *Cluster, keys delivery.Range) (resume func()) {
	c.load.quiet.Store(&keys)
	return func() { c.load.quiet.CompareAndSwap(&keys, nil) }
}

// WriteOtherKey is [AddRevision] for a scenario that keeps the workload's keys quiet. It records the write, since no commit shows it.
func WriteOtherKey(c *Cluster) {
	if err := AddRevision(c); err != nil {
		c.run.Abort(err)
	}
	c.run.Recorder.UpdateDeliveryLog(c.name, (*delivery.Log).RecordOtherWrite)
}

// EndQuiet lets all keys be updated again.
func EndQuiet(c *Cluster) { c.load.quiet.Store(nil) }

func (l *load) isQuiet(key string) bool {
	keys := l.quiet.Load()
	return keys != nil && keys.Has(key)
}
