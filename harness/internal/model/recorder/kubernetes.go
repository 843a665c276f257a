package recorder

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/record"
)

// ControllerWrite records a write to a Kubernetes object.
func (r *Recorder) ControllerWrite(d audit.Write) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Kubernetes.Writes = append(rec.Kubernetes.Writes, d) })
}

// Conflict records a write that the API server refused, because the object had changed meanwhile.
func (r *Recorder) Conflict(d audit.Write) {
	r.update(func(_ time.Duration, rec *record.Record) {
		rec.Kubernetes.Conflicts = append(rec.Kubernetes.Conflicts, d)
	})
}

// ObjectWatch records that a replica has started to watch objects, such as "pods default". Call ended when the watch ends.
func (r *Recorder) ObjectWatch(cluster, objects string) (ended func()) {
	var i int
	r.update(func(at time.Duration, rec *record.Record) {
		i = len(rec.Kubernetes.ObjectWatches)
		rec.Kubernetes.ObjectWatches = append(rec.Kubernetes.ObjectWatches, audit.ObjectWatch{
			Cluster: cluster, Key: objects, Opened: at, Closed: -1,
		})
	})
	return func() {
		r.update(func(at time.Duration, rec *record.Record) { rec.Kubernetes.ObjectWatches[i].Closed = at })
	}
}

// LeaseObject records that a replica has read or tried to write the Lease object at an etcd key.
func (r *Recorder) LeaseObject(key string) {
	r.update(func(_ time.Duration, rec *record.Record) {
		if !slices.Contains(rec.Kubernetes.LeaseObjects, key) {
			rec.Kubernetes.LeaseObjects = append(rec.Kubernetes.LeaseObjects, key)
		}
	})
}

// Hits records what the faults have done to the controller.
func (r *Recorder) Hits(hits *audit.Hits) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Kubernetes.Hits = hits })
}
