package managers

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/told"
	"github.com/stormwatch/stormwatch/harness/internal/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// What the wire shows of a manager so far decides how long a fault and a run last. The checks judge it afterwards.

// Updated reports whether an update that began after an instant has reached the manager.
func (m *Manager) Updated(c *cluster.Cluster, since time.Duration) bool {
	return run.Look(m.Recorder, func(r *record.Record) bool {
		log := r.Told[c.Name()]
		return log != nil && slices.ContainsFunc(r.Commits, func(u record.Commit) bool {
			return u.Cluster == c.Name() && u.Begun > since && u.Key != "" && log.Noticed(writeOf(u))
		})
	})
}

func writeOf(c record.Commit) told.Write {
	return told.Write{Key: c.Key, Revision: c.Revision, Begun: c.Begun}
}

// Skipped reports whether a manager without a view lacks an update that one of its watches has skipped.
func (m *Manager) Skipped(c *cluster.Cluster) bool {
	return run.Look(m.Recorder, func(r *record.Record) bool {
		t, ok := r.TenureAt(c.Name(), r.End)
		if !ok || !r.Viewless || r.Told[c.Name()] == nil {
			return false
		}
		deliveries := r.Told[c.Name()].Deliveries(r.End, func() trouble.Spans { return r.Trouble(c.Name()).Wrong() })
		history := r.History(c.Name(), r.End)
		return slices.ContainsFunc(r.Commits, func(u record.Commit) bool {
			if u.Cluster != c.Name() || u.Begun < t.From || u.History != history || u.Revision == 0 {
				return false
			}
			_, until, skipped := deliveries.Skipped(writeOf(u))
			return skipped && until == told.Never
		})
	})
}

// ExtraWatches reports whether the manager has more watches of a key open than when the first fault began.
func (m *Manager) ExtraWatches(c *cluster.Cluster) bool {
	return run.Look(m.Recorder, func(r *record.Record) bool {
		before, now := map[string]int{}, map[string]int{}
		for _, w := range r.WatchesAt(c.Name(), min(r.Disturbed()-1, r.End)) {
			before[w.Key]++
		}
		return slices.ContainsFunc(r.WatchesAt(c.Name(), r.End), func(w record.Watch) bool {
			now[w.Key]++
			return now[w.Key] > max(1, before[w.Key])
		})
	})
}
