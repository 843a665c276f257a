package record

import (
	"fmt"
	"slices"
	"time"
)

// Who names the manager in evidence, such as "manager 1" or "replica 2".
func (r *Record) Who() string {
	if r.Replica {
		return fmt.Sprint("replica ", r.Manager)
	}
	return fmt.Sprint("manager ", r.Manager)
}

// Deed is a controller write: a change of an object by a replica of a Kubernetes controller, as its API server logged it.
type Deed struct {
	Cluster string
	// At is the earliest instant at which the replica may have sent the request, and Done is when the server answered.
	At, Done time.Duration
	Did      string // such as Changed
	Object   string // such as "ConfigMap default/limit"
	// Foreign means that the change does not count as the replica's work: another client made it, or any replica may make it.
	Foreign bool
	// Resource and Name, such as "configmaps" and "default/limit", identify the object.
	Resource, Name string
	// UID, Owner and Content describe the object after the change, if the answer had it. Owner is the UID of its first owner. Two objects
	// have the same Content if they differ only in name, metadata and status.
	UID, Owner string
	Content    uint64
	// Partial means that the answer lacked Content and Status. It had only metadata or, if UID is empty, a subresource such as scale.
	Partial bool
	// Metadata is a hash of the object's labels and annotations.
	Metadata uint64
	// Status has the object's phase and conditions, such as "phase Running, Ready, not Synced (Timeout)".
	Status string
	// Finalizers are separated by spaces. Terminating means that the object has been deleted.
	Finalizers  string
	Terminating bool
	// Checked means that the request required a certain version of the object.
	Checked bool
	// Step is the position of a replica's change in a reconcile. It counts the replicas' changes of an object and its descendants since
	// another client last wrote that object. Zero: no other client has.
	Step int
	// Undoes is a field, such as "spec.replicas", that the change has set back after another replica had changed it.
	Undoes string
}

// The values of Deed.Did.
const (
	Created    = "created"
	Changed    = "changed"
	Deleted    = "deleted"
	DeletedAll = "deleted all"
	Found      = "found" // no change: the object existed at the end of the run
	// Annotated means that the harness has made the controller look at a stuck object. The deed describes the object a moment later.
	Annotated = "annotated"
)

// Deed records a write to a Kubernetes object.
func (r *Recorder) Deed(d Deed) {
	r.update(func(_ time.Duration, rec *Record) { rec.Deeds = append(rec.Deeds, d) })
}

// Conflict records a write that the API server refused, because the object had changed meanwhile.
func (r *Recorder) Conflict(d Deed) {
	r.update(func(_ time.Duration, rec *Record) { rec.Conflicts = append(rec.Conflicts, d) })
}

// ObjectWatch records that a replica has started to watch objects, such as "pods default". Call ended when the watch ends.
func (r *Recorder) ObjectWatch(cluster, objects string) (ended func()) {
	var i int
	r.update(func(at time.Duration, rec *Record) {
		i = len(rec.ObjectWatches)
		rec.ObjectWatches = append(rec.ObjectWatches, Watch{Cluster: cluster, Key: objects, Opened: at, Closed: -1})
	})
	return func() { r.update(func(at time.Duration, rec *Record) { rec.ObjectWatches[i].Closed = at }) }
}

// LeaseObject records that a replica has read or tried to write the Lease object at an etcd key.
func (r *Recorder) LeaseObject(key string) {
	r.update(func(_ time.Duration, rec *Record) {
		if !slices.Contains(rec.LeaseObjects, key) {
			rec.LeaseObjects = append(rec.LeaseObjects, key)
		}
	})
}
