package recorder

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Look calls f with the record so far. f must not change the record or keep references to it.
func (r *Recorder) Look(f func(*record.Record)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.finished {
		r.r.End = r.Now()
	}
	f(&r.r)
}

// Copy returns a copy of the record up to now, without the other managers' records. Later events do not change it.
func (r *Recorder) Copy() *record.Record { return linkRecords([]*record.Record{r.snapshot()}) }

func (r *Recorder) snapshot() *record.Record {
	var c record.Record
	r.Look(func(rec *record.Record) {
		c = *rec
		r.dropRelayedTraffic(&c)
		c.Deliveries = maps.Clone(c.Deliveries)
		for cluster, log := range c.Deliveries {
			c.Deliveries[cluster] = log.Copy()
		}
		run := *rec.Run
		c.Run, c.Others = &run, nil
		c.Kubernetes.Hits = nil // the faults are traced only in the finished record
		for _, part := range []any{&c, &run, &c.Kubernetes} {
			cloneSlices(reflect.ValueOf(part).Elem())
		}
	})
	return &c
}

// cloneSlices replaces each slice among the fields of a struct with a copy.
func cloneSlices(fields reflect.Value) {
	for i := range fields.NumField() {
		if f := fields.Field(i); f.Kind() == reflect.Slice {
			f.Set(reflect.AppendSlice(reflect.MakeSlice(f.Type(), 0, f.Len()), f))
		}
	}
}

// Until returns a copy of the records of all managers, as if the run had finished at end, which must be a time that has only just passed.
// Later events do not change the copy.
func (r *Recorder) Until(end time.Duration) *record.Record {
	r.mu.Lock()
	managers := slices.Clone(r.recorders)
	r.mu.Unlock()
	var all []*record.Record
	for _, m := range managers {
		all = append(all, m.snapshot())
		all[len(all)-1].Run = all[0].Run
	}
	all[0].End = end
	return linkRecords(all)
}

// Finish ends the records of all managers, and returns the first manager's. Later events are not recorded.
func (r *Recorder) Finish() *record.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.finished {
		return &r.recorders[0].r
	}
	r.finished, r.run.End = true, r.Now()
	var all []*record.Record
	for _, m := range r.recorders {
		m.dropRelayedTraffic(&m.r)
		all = append(all, &m.r)
	}
	return linkRecords(all)
}

// dropRelayedTraffic removes the etcd traffic from the record of a Kubernetes controller, because that traffic comes from the controller's
// API server and not from the controller itself.
func (r *Recorder) dropRelayedTraffic(rec *record.Record) {
	if rec.Kubernetes.IsReplica {
		rec.Watches, rec.Connections, rec.Traffic, rec.Broken, rec.Deliveries = nil, nil, nil, nil, nil
	}
}

// linkRecords fills in the derived fields of each manager's record: the keys of its claims, Losses and Closings. It returns the first
// record, with the other records in its Others.
func linkRecords(all []*record.Record) *record.Record {
	resolveClaimKeys(all...)
	for _, m := range all {
		m.Losses = nil
		for _, c := range m.Clusters {
			for _, s := range m.Disruptions(c.Name).Outages {
				if s.From < s.To {
					m.Losses = append(m.Losses, record.Loss{Cluster: c.Name, Of: record.Outage, From: s.From, To: s.To})
				}
			}
		}
		if m != all[0] {
			all[0].Others = append(all[0].Others, m)
		}
		for _, o := range all {
			if o != m && o.ManagerClose >= 0 {
				m.Closings = append(m.Closings, record.Closing{Manager: o.Manager, From: o.ManagerClose, To: o.Ended(o.ManagerClosed)})
			}
		}
	}
	return all[0]
}
