package record

import (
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
