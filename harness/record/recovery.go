package record

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// Recovery measures how long a cluster's view took to be fresh again for good after since, the instant at which a fault
// began. The recovery ends at the later of two instants:
//
//	staleness
//	    │        ╱│
//	    │      ╱  │                  (1) the first at which the view shows an update that was begun
//	    │    ╱    │                      after since, and is no staler than calm
//	calm├──╱──────┼────╱│──────      (2) the end of the last time above calm that had not
//	    │╱        │╱│╱  │╱│╱│            ended at since
//	    └─┴───────┴───────────► time
//	     since   took
//
// Staleness up to calm does not count: every commit causes some until it is shown. Because of (1), a view is not called fresh merely
// because nothing could be committed. An update that had begun before since does not count for (1), since it may have been committed before
// since. Lasting allowances are added to calm while they apply. ok is false if the view was not fresh at the end of the record or the
// tenure, meaning the last tenure, whether or not it had begun at since. A fault that never made the view stale has a recovery too, which
// ends when the next update is shown.
func (r *Record) Recovery(cluster string, since time.Duration) (took time.Duration, ok bool) {
	took = -1
	for _, t := range r.Tenures {
		if t.Cluster == cluster && r.Until(t) >= since {
			took, _ = r.recovery(r.Trouble(cluster), since, r.Staleness(t))
		}
	}
	return max(0, took), took >= 0
}

// recovery measures a recovery by the staleness up to some instant. took is negative if the view was not fresh then, and behind says that
// it lacked an update for longer than is normal while nothing is wrong.
func (r *Record) recovery(times trouble.Times, since time.Duration, points []Point) (took time.Duration, behind bool) {
	took = -1
	for _, p := range points {
		switch {
		case p.Staleness > times.Calm(p.At):
			took = -1
		case took < 0 && p.Newest > since:
			took = p.At - since
		}
		behind = p.Staleness > r.Bounds().Calm()
	}
	return took, behind
}
