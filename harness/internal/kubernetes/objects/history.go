package objects

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/record"
)

// History holds the writes of all replicas, and the objects that they changed.
type History struct {
	Writes  []*Write  // in the order in which they were sent
	Objects []*Object // in the order in which they appeared

	all   []Write // Writes, plus the writes of other clients
	graph *ownerGraph[Object]

	parents       map[string]*Object // the latest parent with each name, ignoring namespaces
	hasFinalizers bool               // some parent has had a finalizer
}

// Write is a change that a replica has made, or is about to make.
type Write struct {
	audit.Write
	Replica int
	Kind    WriteKind
	// Reconcile is the reconcile that the write belongs to, or nil if its parent is unknown.
	Reconcile *Reconcile
	// IsCleanup means that the write changes another object on behalf of a deleted parent that still has a finalizer.
	IsCleanup bool

	object *Object
}

// Reconcile groups the controller's writes for a parent, from one write of that parent by another client until the next.
type Reconcile struct {
	Parent *Object
	// Number counts the parent's reconciles from 1.
	Number int

	after  string
	writes []*Write
}

// Object is an object that some client has written. The embedded Write is its first write, but with Owner kept up to date.
type Object struct {
	audit.Write

	reconcile    *Reconcile // the current reconcile; nil unless another client has written the object
	served       bool       // a replica has written it or one of its descendants
	deleted      bool
	hasFinalizer bool // the object is a parent with a finalizer, not counting the garbage collector's
}

// HistoryOf builds the history from the record of a run's first replica, which includes the records of the other replicas.
func HistoryOf(r *record.Record) *History {
	var all []Write
	for _, m := range append([]*record.Record{r}, r.Others...) {
		for _, d := range m.Kubernetes.Writes {
			if verbs[d.Did] != "" {
				all = append(all, Write{Write: d, Replica: m.Manager})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Write) int { return cmp.Compare(a.At, b.At) })
	h := &History{all: all, graph: newOwnerGraph(func(o *Object) string { return o.Owner })}
	h.parents = map[string]*Object{}
	for i := range all {
		h.add(&all[i])
	}
	return h
}

var verbs = map[string]string{audit.Created: Create, audit.Changed: Update, audit.Deleted: Delete, audit.DeletedAll: Delete}

func (h *History) add(w *Write) {
	w.Kind = WriteKind{Verb: verbs[w.Did], Resource: w.Resource}
	_, subresource, partial := strings.Cut(strings.TrimSuffix(w.Object, ")"), " (")
	if partial {
		w.Kind.Resource += "/" + subresource
	}
	o := h.graph.ByName(w.Resource, w.Name)
	if o == nil || w.Did == audit.Created && !partial {
		o = &Object{Write: w.Write}
		h.Objects = append(h.Objects, o)
		h.graph.Add(w.Write, o)
	}
	w.object, o.Owner, o.deleted = o, cmp.Or(w.Owner, o.Owner), o.deleted || w.Did == audit.Deleted
	if w.Foreign {
		o.beginReconcile(w.Did == audit.Created && !partial)
	} else {
		h.addToReconcile(w)
	}
	h.noteParent(w)
}

// addToReconcile appends a replica's write to the history. If the write has a parent, it also adds it to that parent's reconcile, and sets
// After and Nth in its Kind.
func (h *History) addToReconcile(w *Write) {
	h.Writes = append(h.Writes, w)
	parent := h.parentOf(w)
	if parent == nil {
		return
	}

	r := parent.reconcile
	w.Reconcile, r.writes, parent.served = r, append(r.writes, w), true
	w.IsCleanup = parent != w.object && parent.isFinalizing()
	for _, earlier := range r.writes {
		if earlier.Kind.general() == w.Kind.general() {
			w.Kind.After, w.Kind.Nth = r.after, w.Kind.Nth+1
		}
	}
}

// beginReconcile starts a new reconcile because another client has written the object. If the object is edited before the controller has
// written anything for it, the reconcile still counts as following its creation.
func (o *Object) beginReconcile(created bool) {
	last, next := cmp.Or(o.reconcile, &Reconcile{}), &Reconcile{Parent: o, after: Edited}
	switch {
	case o.deleted:
		next.after = Deleted
	case created || last.after == Created && !o.served:
		next.after = Created
	}
	next.Number, o.reconcile = last.Number+1, next
}

// RootAt finds the write that was sent or answered at exactly the given time, and returns the topmost owner of its object, or the object
// itself if it has no owner. It returns nil if there is no such write.
func (h *History) RootAt(at time.Duration) *Object {
	if i := slices.IndexFunc(h.all, func(w Write) bool { return w.At == at || w.Done == at }); i >= 0 {
		return h.graph.Root(h.all[i].object)
	}
	return nil
}

var uid = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// Preview adds a request that has not been sent, and returns the write that it would be. verb is empty for a server-side apply. The owner
// of a new object is the first known object whose UID is in the body, since a UID is plain text in JSON, YAML, protobuf and CBOR alike.
func (h *History) Preview(verb, resource, name string, body []byte) *Write {
	w := &Write{}
	w.Resource, w.Object, _ = strings.Cut(resource, "/")
	if w.Name = name; w.Object != "" {
		w.Object = " (" + w.Object + ")"
	}
	switch o := h.graph.ByName(w.Resource, name); {
	case verb == Delete:
		w.Did = audit.Deleted
	case verb == Update || verb == "" && (w.Object != "" || o != nil && (!o.deleted || o.reconcile != nil)):
		w.Did = audit.Changed
	default:
		w.Did = audit.Created
		uids := uid.FindAllString(string(body), -1)
		if i := slices.IndexFunc(uids, func(uid string) bool { return h.graph.ByUID(uid) != nil }); i >= 0 && w.Object == "" {
			w.Owner = uids[i]
		} else if verb == Create && w.Object == "" { // a POST has the object's name only in its body
			w.Name = path.Join(name, h.nameIn(body))
		}
	}
	h.add(w)
	return w
}

// KindName returns the Kubernetes kind of a resource, such as ConfigMap for configmaps. If the kind is unknown, it returns the resource.
func (h *History) KindName(resource string) string {
	for _, o := range h.Objects {
		if kind, _, _ := strings.Cut(o.Object, " "); o.Resource == resource && o.UID != "" && !strings.HasSuffix(o.Object, ")") {
			return kind
		}
	}
	return resource
}

// Phrase names a write in a sentence, without an article: "update of ConfigMap for the edited Store shop/a".
func (h *History) Phrase(w *Write) string {
	text := map[string]string{Create: "creation", Update: "update", Delete: "deletion"}[w.Kind.Verb] + " of " + h.KindName(w.Resource) +
		strings.TrimPrefix(w.Kind.Resource, w.Resource)
	if w.Reconcile == nil {
		return text
	}
	if w.Kind.Nth > 1 {
		text += fmt.Sprintf(" (number %d)", w.Kind.Nth)
	}
	return fmt.Sprintf("%s for the %s %s", text, strings.Replace(w.Kind.After, Created, "new", 1), w.Reconcile.Parent.Object)
}
