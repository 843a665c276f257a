package apiserver

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// History merges the audit logs of all replicas of a controller. It derives what a single entry does not show: whether a write changed
// anything, which write of a reconcile it was, and whether it undid another replica's write. The zero value is ready for concurrent use.
type History struct {
	mu       sync.Mutex
	closed   bool
	holders  map[[2]string]int          // the first replica to hold each Lease under each identity
	versions []versionTime              // in the order of their versions
	objects  map[[2]string]*objectState // by resource and name
	byUID    map[string]*objectState
	lists    map[string]string // resources of which an object was created, by their list path
	// flapping holds the fields, by resource and path, that a replica has changed and then itself set back to an earlier value.
	flapping map[[2]string]bool
}

// versionTime is a resource version, and when a server first answered with it. Versions are etcd's revisions, so they order all objects.
type versionTime struct {
	version int64
	at      time.Time
}

// objectState is what the logs have shown of an object.
type objectState struct {
	uid, owner string
	version    int64
	fields     map[string]*field
	// touched is when another client last wrote the object. steps counts the replicas' writes to the object and its descendants since then.
	touched time.Time
	steps   int
}

// field is a field of an object. Its values are hashes, and zero means that it is absent.
type field struct {
	value   uint64
	earlier []uint64
	replica int // the replica that set the value, or zero for another client
	since   time.Time
}

// existenceField is a pseudo-field that every object has until it is deleted, so that creation and deletion count as changes of a field.
const existenceField = "existence"

// Add processes an entry from a replica's audit log, and fills in its Step and Undoes. It reports whether the entry changed an object other
// than a Lease.
func (h *History) Add(replica int, d *AuditEntry) (change bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.objects == nil {
		h.objects, h.byUID, h.lists, h.flapping = map[[2]string]*objectState{}, map[string]*objectState{}, map[string]string{},
			map[[2]string]bool{}
	}
	name := [2]string{d.Resource, d.Name}
	o := h.objects[name]
	if d.releases && o != nil && d.version <= o.version {
		// When the last finalizer is removed, the response may show the object as it was before the write. Do not mistake that for a no-op.
		d.version, d.Finalizers = 0, ""
	}
	if h.isNoOp(d) || d.Lease != "" || h.closed || o != nil && d.version != 0 && d.version == o.version {
		return false
	}
	if d.Foreign {
		replica = 0
	}
	if d.Did == audit.Created && d.UID != "" {
		h.lists[d.list] = d.Resource
	}
	if o == nil || d.Did == audit.Created && d.UID != "" && (d.Owner == "" || d.Owner != o.owner) {
		o = &objectState{fields: map[string]*field{existenceField: {}}}
		h.objects[name] = o
	}
	if d.UID != "" {
		o.uid, h.byUID[d.UID] = d.UID, o
	}
	if d.fields != nil && d.Did != audit.Deleted {
		o.owner = d.Owner
	}
	o.version = max(o.version, d.version)
	root := h.root(o)
	switch {
	case d.Foreign:
		o.touched, o.steps = d.Answered, 0
	case !root.touched.IsZero():
		root.steps++
		d.Step = root.steps
	}
	h.updateFields(replica, d, o)
	return true
}

// isNoOp reports whether a write's answer has a version that existed before the write was sent, so that the write has changed nothing.
func (h *History) isNoOp(d *AuditEntry) bool {
	if d.version == 0 {
		return false
	}
	i, _ := slices.BinarySearchFunc(h.versions, d.version, func(a versionTime, version int64) int { return int(a.version - version) })
	if slices.ContainsFunc(h.versions[i:], func(a versionTime) bool { return a.at.Before(d.Received) }) {
		if d.Did != audit.Created && d.Lease == "" {
			return true
		}
		// A creation or a Lease write always makes a new version. An old version number therefore means that etcd was restored from a
		// backup, so forget the versions seen so far.
		h.versions, i = nil, 0
	}
	h.versions = slices.Insert(h.versions, i, versionTime{d.version, d.Answered})
	return false
}

// root returns the topmost known owner of an object, or the object itself.
func (h *History) root(o *objectState) *objectState {
	for range len(h.byUID) { // owners may form a cycle
		if h.byUID[o.owner] == nil {
			break
		}
		o = h.byUID[o.owner]
	}
	return o
}

// updateFields updates an object's fields. It sets d.Undoes if the write restores an earlier value of a field that another replica had
// changed. That does not count if another client has written in between, or if a replica has been seen to revert its own changes of that
// field.
func (h *History) updateFields(replica int, d *AuditEntry, o *objectState) {
	if d.Partial { // any field may have changed
		maps.DeleteFunc(o.fields, func(path string, _ *field) bool { return path != existenceField })
	}
	if d.fields == nil {
		return
	}
	for path := range d.fields {
		if o.fields[path] == nil {
			o.fields[path] = &field{}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(o.fields)) {
		f, value := o.fields[path], d.fields[path]
		if value == f.value || d.Did == audit.Deleted && path != existenceField {
			continue
		}
		undisturbed := o.touched.Before(f.since) && h.root(o).touched.Before(f.since)
		switch kind := [2]string{d.Resource, path}; {
		case replica == 0 || f.replica == 0 || !undisturbed || !slices.Contains(f.earlier, value):
		case f.replica == replica:
			h.flapping[kind] = true
		case !h.flapping[kind] && d.Undoes == "":
			d.Undoes = path
		}
		f.earlier, f.value, f.replica, f.since = append(f.earlier, f.value), value, replica, d.Answered
	}
}

// Holder returns the replica that first held a Lease object under an identity.
func (h *History) Holder(replica int, d AuditEntry) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.holders == nil {
		h.holders = map[[2]string]int{}
	}
	key := [2]string{d.Lease, d.Holder}
	if h.holders[key] == 0 {
		h.holders[key] = replica
	}
	return h.holders[key]
}

// Close makes Add ignore all further changes.
func (h *History) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
}
