package kube

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// History merges the audit logs of all replicas of a controller. It tells what a single entry cannot: whether a write has changed anything,
// which write of a reconcile it was, and whether it has undone another replica's. The zero value is ready for concurrent use.
type History struct {
	mu       sync.Mutex
	closed   bool
	holders  map[[2]string]int          // replicas, by Lease object and identity
	versions []versionTime              // in the order of their versions
	objects  map[[2]string]*objectState // by resource and name
	byUID    map[string]*objectState
	lists    map[string]string // the resources of which any client has created an object, by the path that lists them
	// flapping has the fields, by resource, that a replica has set back after it had changed them itself.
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
	// touched is when another client last wrote it, and steps counts the replicas' changes of it and its descendants since.
	touched time.Time
	steps   int
}

// field is a field of an object. Its values are hashes, and zero means that it is absent.
type field struct {
	value   uint64
	earlier []uint64
	replica int // the replica that set the value; zero: another client
	since   time.Time
}

// existenceField is the field that an object has until it is deleted.
const existenceField = "existence"

// Add completes a replica's log entry, and reports whether it is a change of an object.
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
		d.version, d.Finalizers = 0, "" // the answer to the removal of the last finalizer may show the object as it was before
	}
	if h.isNoOp(d) || d.Lease != "" || h.closed || o != nil && d.version != 0 && d.version == o.version {
		return false
	}
	if d.Foreign {
		replica = 0
	}
	if d.Did == record.Created && d.UID != "" {
		h.lists[d.list] = d.Resource
	}
	if o == nil || d.Did == record.Created && d.UID != "" && (d.Owner == "" || d.Owner != o.owner) {
		o = &objectState{fields: map[string]*field{existenceField: {}}}
		h.objects[name] = o
	}
	if d.UID != "" {
		o.uid, h.byUID[d.UID] = d.UID, o
	}
	if d.fields != nil && d.Did != record.Deleted {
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
		if d.Did != record.Created && d.Lease == "" {
			return true
		}
		h.versions, i = nil, 0 // these always change something, so etcd has been restored from a backup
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

// updateFields updates an object's fields, and sets Undoes if the write has set one back that another replica had changed. That is no
// undoing if another client has written since, or if the controller does it to its own writes too.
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
		if value == f.value || d.Did == record.Deleted && path != existenceField {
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
