package record

import (
	"maps"
	"slices"
	"time"
)

// History returns how many times the cluster had been restored from a backup by the given time; see [Commit].
func (r *Record) History(cluster string, at time.Duration) (n int) {
	for _, s := range r.Restores {
		if s.Cluster == cluster && s.At <= at {
			n++
		}
	}
	return n
}

// subjects returns, in sorted order, the subjects that a restore of the cluster affects: those with a commit so far, and those in facts,
// the contents of the backup. It omits the kinds that the manager does not show.
func (r *Record) subjects(cluster string, facts map[Subject]string) []Subject {
	all := map[Subject]bool{}
	for _, c := range r.Commits {
		if c.Cluster == cluster {
			all[c.Subject] = true
		}
	}
	for s := range facts {
		if _, known := r.Kind(s.Kind); known {
			all[s] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), Subject.Compare)
}
