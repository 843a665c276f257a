package managers

import (
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// What the wire shows of a manager so far decides how long a fault and a run last. The checks judge it afterwards.

// Updated reports whether an update that began after an instant has reached the manager.
func (m *Manager) Updated(c *cluster.Cluster, since time.Duration) bool {
	return run.FromRecord(m.Recorder, func(r *record.Record) bool {
		log := r.DeliveryLog(c.Name())
		return log != nil && slices.ContainsFunc(r.Commits, func(u record.Commit) bool {
			return u.Cluster == c.Name() && u.Begun > since && u.Key != "" && log.HasSeen(writeOf(u))
		})
	})
}

func writeOf(c record.Commit) delivery.Write {
	return delivery.Write{Key: c.Key, Revision: c.Revision, Begun: c.Begun}
}

// HasSkippedUpdate reports whether a manager without a view lacks an update that one of its watches has skipped.
func (m *Manager) HasSkippedUpdate(c *cluster.Cluster) bool {
	return run.FromRecord(m.Recorder, func(r *record.Record) bool {
		t, ok := r.TenureAt(c.Name(), r.End)
		if !ok || !r.Viewless || r.DeliveryLog(c.Name()) == nil {
			return false
		}
		deliveries := r.DeliveryLog(c.Name()).Deliveries(r.End, func() trouble.Spans { return r.Trouble(c.Name()).Wrong() })
		history := r.History(c.Name(), r.End)
		return slices.ContainsFunc(r.Commits, func(u record.Commit) bool {
			if u.Cluster != c.Name() || u.Begun < t.From || u.History != history || u.Revision == 0 {
				return false
			}
			_, until, skipped := deliveries.Skipped(writeOf(u))
			return skipped && until == delivery.Never
		})
	})
}

// HasExtraWatches reports whether the manager has more watches of a key open than when the first fault began.
func (m *Manager) HasExtraWatches(c *cluster.Cluster) bool {
	return run.FromRecord(m.Recorder, func(r *record.Record) bool { return watchesIncrease(r, c, min(r.Disturbed()-1, r.End), r.End) })
}

// HasGrowingWatches reports whether the manager had more and more watches of a key open before the first fault, which may have closed them.
func (m *Manager) HasGrowingWatches(c *cluster.Cluster) bool {
	return run.FromRecord(m.Recorder, func(r *record.Record) bool {
		third := (min(r.Disturbed()-1, r.End) - r.ManagerStart) / 3
		return watchesIncrease(r, c, r.ManagerStart+third, r.ManagerStart+2*third, r.ManagerStart+3*third)
	})
}

// watchesIncrease reports whether some key was watched at the first instant, and had more watches open at each later one than before.
func watchesIncrease(r *record.Record, c *cluster.Cluster, instants ...time.Duration) bool {
	var before map[string]int
	for _, at := range instants {
		open := map[string]int{}
		for _, w := range r.WatchesAt(c.Name(), at) {
			open[w.Key]++
		}
		if before != nil {
			maps.DeleteFunc(open, func(key string, n int) bool { return before[key] == 0 || n <= before[key] })
		}
		before = open
	}
	return len(before) > 0
}
