package record

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// DeliveryLog returns what a cluster has delivered to the manager, or nil if its traffic was not seen.
func (r *Record) DeliveryLog(cluster string) *delivery.Log { return (*delivery.Log)(r.Told[cluster]) }

// UpdateDeliveryLog calls f with the manager's delivery log for a cluster, unless the record is finished. f must not keep the log.
func (r *Recorder) UpdateDeliveryLog(cluster string, f func(*delivery.Log)) {
	r.update(func(at time.Duration, rec *Record) {
		if rec.DeliveryLog(cluster) == nil {
			rec.Told[cluster] = (*told.Log)(delivery.New())
		}
		rec.DeliveryLog(cluster).Advance(at, len(rec.Faults), rec.Disturbed() == delivery.Never)
		f(rec.DeliveryLog(cluster))
	})
}

// Disturbed returns when a fault first began or ended after the manager's start, or the longest duration if none did. Until then, the
// manager's traffic is its routine.
func (r *Record) Disturbed() time.Duration {
	first := delivery.Never
	for _, f := range r.Faults {
		for _, at := range []time.Duration{f.From, f.To} {
			if 0 <= r.ManagerStart && r.ManagerStart < at {
				first = min(first, at)
			}
		}
	}
	return first
}

// Viewless records that the managers show no views, so they are judged by what etcd delivered to them.
func (r *Recorder) Viewless() { r.update(func(_ time.Duration, rec *Record) { rec.Viewless = true }) }

// ToldAt returns when a commit was first delivered to the manager; false if it never was, or if that is unknown.
func (r *Record) ToldAt(c Commit) (time.Duration, bool) {
	if r.DeliveryLog(c.Cluster) == nil || c.Key == "" || c.Revision == 0 {
		return 0, false
	}
	at := r.DeliveryLog(c.Cluster).First(c.write())
	return at, at != delivery.Never
}

func (c Commit) write() delivery.Write {
	return delivery.Write{Key: c.Key, Revision: c.Revision, Begun: c.Begun}
}

// Arrivals returns a function that says when a commit in a cluster had reached all of the manager's processes that follow its key, and
// whether there are any. The instant is after the end of the record if that has not happened. A commit that a restore or a deletion undoes
// is not needed from then on. Nor is one that only the holder of the lock follows, once the lock is lost.
func (r *Record) Arrivals(cluster string) func(Commit) (at time.Duration, followed bool) {
	deliveries := r.DeliveryLog(cluster).Deliveries(r.Until(Tenure{To: -1}), func() trouble.Spans { return r.Trouble(cluster).Wrong() })
	turns := sync.OnceValue(r.Turns)
	return func(c Commit) (at time.Duration, followed bool) {
		if r.DeliveryLog(cluster) != nil && c.Cluster == cluster && c.Revision > 0 {
			at, followed = deliveries.Arrival(c.write())
			if delivery.Contains(r.DeliveryLog(cluster).HolderOnly, c.Key) {
				at = min(at, r.heldUntil(turns(), c.At))
			}
		}
		if i := slices.IndexFunc(r.Restores, func(s Restore) bool { return s.Cluster == cluster && s.At >= c.At }); i >= 0 {
			at = min(at, r.Restores[i].At)
		}
		for _, later := range r.Commits[sort.Search(len(r.Commits), func(i int) bool { return r.Commits[i].At > c.At }):] {
			if later.At >= at {
				break
			}
			if later.Cluster == cluster && later.Subject == c.Subject && later.Value == "" {
				at = later.At
			}
		}
		return max(at, c.At), followed
	}
}

// AsTold returns the record with views derived from etcd's deliveries, as if the manager had shown none. It lets a test compare both ways
// to judge the same run.
func (r *Record) AsTold() *Record {
	out, run := *r, *r.Run
	out.Run, out.Others, run.Viewless = &run, nil, true
	out.Views, out.Healths, out.Answers = nil, nil, nil
	for _, t := range r.Tenures {
		reached, last := r.Arrivals(t.Cluster), t.From
		for _, c := range r.Commits {
			at, _ := reached(c)
			if last = max(last, at); last > r.Until(t) {
				break
			}
			if c.Cluster == t.Cluster {
				out.Views = append(out.Views, View{At: last, Cluster: c.Cluster, Changes: []Change{{c.Subject, c.Value}}})
			}
		}
	}
	for _, other := range r.Others {
		out.Others = append(out.Others, other.AsTold())
	}
	return &out
}
