package writes

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/kubernetes/judge/kube/owners"
)

// This file finds the parent of a write. An object in another namespace, or in none, cannot have an owner reference to its parent. It is
// often named after it, and a finalizer deletes it.

func (o *Object) isParent() bool { return o.reconcile != nil && o.Owner == "" }

// isFinalizing reports whether the object is a deleted parent that a finalizer still keeps.
func (o *Object) isFinalizing() bool { return o.isParent() && o.deleted && o.hasFinalizer }

// noteParent notes a write, if it is to a parent.
func (h *History) noteParent(w *Write) {
	o := w.object
	if !o.isParent() {
		return
	}

	h.parents[path.Base(o.Name)] = o
	if w.UID != "" {
		o.hasFinalizer = len(slices.DeleteFunc(strings.Fields(w.Finalizers), owners.IsCollectorFinalizer)) > 0
		h.hasFinalizers = h.hasFinalizers || o.hasFinalizer
	}
}

// parentOf returns the parent that a replica's write is for; nil if that is unknown. An object that has no owner reference to a parent
// belongs to the parent whose name is part of its own name. Failing that, a deletion belongs to the only parent that is being finalized.
func (h *History) parentOf(w *Write) *Object {
	root := h.graph.Root(w.object)
	if root.reconcile != nil {
		return root
	}
	if named := h.namedIn(path.Base(root.Name)); named != nil {
		return named
	}
	if w.Kind.Verb == Delete {
		return h.onlyFinalizing()
	}
	return nil
}

var wordInName = regexp.MustCompile(`[a-z0-9]+`)

// namedIn returns the parent with the longest name that consists of whole words of another name; nil if there is none. The controller must
// have worked for that parent, or its name may be there by chance.
func (h *History) namedIn(name string) (parent *Object) {
	words := wordInName.FindAllStringIndex(name, -1)
	longest := 0
	for i, first := range words {
		for _, last := range words[i:] {
			part := name[first[0]:last[1]]
			if o := h.parents[part]; o != nil && o.served && len(part) > longest {
				parent = o
				longest = len(part)
			}
		}
	}
	return parent
}

var nameInBody = regexp.MustCompile(`[a-z0-9][a-z0-9.:-]{0,252}`)

// nameIn returns the first text in the body of a request that has a parent's name within it; empty if there is none.
func (h *History) nameIn(body []byte) string {
	for _, name := range nameInBody.FindAllString(string(body), -1) {
		if h.namedIn(name) != nil {
			return name
		}
	}
	return ""
}

// onlyFinalizing returns the parent that is being finalized; nil if there is none, or several.
func (h *History) onlyFinalizing() (parent *Object) {
	for _, o := range h.Objects {
		if !o.isFinalizing() {
			continue
		}
		if parent != nil {
			return nil
		}
		parent = o
	}
	return parent
}

// ParentsHaveFinalizers reports whether any parent has ever had a finalizer.
func (h *History) ParentsHaveFinalizers() bool { return h.hasFinalizers }

// Parents returns the parents that the controller has worked for.
func (h *History) Parents() []*Object {
	return slices.DeleteFunc(slices.Clone(h.Objects), func(o *Object) bool { return !o.isParent() || !o.served })
}

// CleanupKinds returns the kinds of the deletions that finalizers have waited for.
func (h *History) CleanupKinds() (kinds []Kind) {
	for _, w := range h.Writes {
		isCleanupDeletion := w.IsCleanup && w.Kind.Verb == Delete
		if isCleanupDeletion && !slices.Contains(kinds, w.Kind) {
			kinds = append(kinds, w.Kind)
		}
	}
	return kinds
}

// WasDeletedSince reports whether a parent from an earlier history of the run has been deleted since then.
func (h *History) WasDeletedSince(earlier *Object) bool {
	now := h.graph.ByUID(earlier.UID)
	return now != nil && now.deleted && !earlier.deleted
}
