package cluster

import "github.com/stormwatch/stormwatch/harness/internal/model/delivery"

// KeepQuiet keeps [Rewrite] and the templates from updating the keys of a range. A cluster has one quiet range at a time, and resume does
// nothing once another has replaced this one.
func KeepQuiet(c *Cluster, keys delivery.Range) (resume func()) {
	c.load.quiet.Store(&keys)
	return func() { c.load.quiet.CompareAndSwap(&keys, nil) }
}

// EndQuiet lets all keys be updated again.
func EndQuiet(c *Cluster) { c.load.quiet.Store(nil) }

func (l *load) isQuiet(key string) bool {
	keys := l.quiet.Load()
	return keys != nil && keys.Has(key)
}
