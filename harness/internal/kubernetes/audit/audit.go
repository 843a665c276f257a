// Package audit defines what the record of a run holds about a Kubernetes controller, most of which comes from the audit logs of its API
// servers. Begin with [Replica].
package audit

import (
	"time"
)

// Replica is what a record holds about one replica of a Kubernetes controller.
type Replica struct {
	// IsReplica is false for all other managers.
	IsReplica bool

	Writes        []Write       // each change that the replica made to an object
	Conflicts     []Write       // each of its writes that was rejected with a conflict
	ObjectWatches []ObjectWatch // each of its watches on its API server
	LeaseObjects  []string      // the etcd keys of the Lease objects that it used

	// Hits concerns all replicas. It is set only in the first replica's record, once the run is over.
	Hits *Hits
}

// ObjectWatch is one watch of a replica on its API server. Key names the objects, such as "pods default". Closed is negative while the
// watch is open.
type ObjectWatch struct {
	Cluster, Key   string
	Opened, Closed time.Duration
}

// Write is a change of an object by a replica of a Kubernetes controller, as its API server logged it.
type Write struct {
	Cluster string
	// At is the earliest instant at which the replica may have sent the request, and Done is when the server answered.
	At, Done time.Duration
	Did      string // the kind of write, such as Changed
	Object   string // such as "ConfigMap default/limit"
	// Foreign means that the change does not count as the replica's work: another client made it, or any replica may make it.
	Foreign bool
	// Resource and Name, such as "configmaps" and "default/limit", identify the object.
	Resource, Name string
	// UID, Owner and Content describe the object after the change, if the API server's response included it. Owner is the UID in its first
	// owner reference. Content is a hash that is equal for objects that differ only in name, metadata and status.
	UID, Owner string
	Content    uint64
	// Partial means that Content and Status are unknown, because the response had only the object's metadata or, if UID is empty, a
	// subresource such as scale.
	Partial bool
	// Metadata is a hash of the object's labels and annotations.
	Metadata uint64
	// Status has the object's phase and conditions, such as "phase Running, Ready, not Synced (Timeout)".
	Status string
	// Finalizers lists the object's finalizers, separated by spaces. Terminating means that the object is marked for deletion.
	Finalizers  string
	Terminating bool
	// Checked means that the write was conditional on a certain version of the object.
	Checked bool
	// Step is the position of this write within a reconcile. It counts the replicas' writes to an object and its descendants since another
	// client last wrote that object. It is zero if no other client has written the object.
	Step int
	// Undoes names a field, such as "spec.replicas", that this write set back to an earlier value after another replica had changed it.
	Undoes string
}

// The values of Write.Did.
const (
	Created    = "created"
	Changed    = "changed"
	Deleted    = "deleted"
	DeletedAll = "deleted all"
	Found      = "found" // no change: the object existed at the end of the run
	// Annotated means that the harness annotated a stuck object, to make the controller reconcile it. The Write describes the
	// object shortly afterwards.
	Annotated = "annotated"
)

// Hits lists what the faults that target a Kubernetes controller's writes, parent objects and cache have done in a run.
type Hits struct {
	List []Hit
	// Omitted counts the targets that were left out because the run had no time for them.
	Omitted int
	// CheckOutput is the output of the most recent failure of the user's --check command.
	CheckOutput string
	HasCheck    bool
}

// Hit describes what one fault did to a Kubernetes controller. A run has many such faults, so a failure is attributed to a Hit by the
// parent object that was damaged.
type Hit struct {
	// Fault is the fault's name. Target is the kind of write, or the resource, that the fault was aimed at.
	Fault, Target string
	// Untested is the reason why the fault hit nothing. If it is set, the fields below are zero.
	Untested string

	At time.Duration
	// Event describes the hit in a phrase that can follow the word "after". Steps is a schedule that injects only this fault.
	Event, Steps string
	// Parents holds the UIDs of the parent objects that the fault may have damaged.
	Parents []string
	// RefusedCleanup is the kind of write that the fault refused, if a finalizer was waiting for that write. Otherwise it is empty.
	RefusedCleanup string
}
