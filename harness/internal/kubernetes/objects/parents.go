package objects

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// This file finds the parent that a write belongs to. Owner references are not enough, because a cluster-scoped object or one in another
// namespace cannot refer to its parent. Such an object is often named after the parent, and deleted by the parent's finalizer.

func (o *Object) isParent() bool { return o.reconcile != nil && o.Owner == "" }

// isFinalizing reports whether the object is a deleted parent that still has a finalizer.
func (o *Object) isFinalizing() bool { return o.isParent() && o.deleted && o.hasFinalizer }

// noteParent indexes the written object by name and notes its finalizers, if the object is a parent.
func (h *History) noteParent(w *Write) {
	o := w.object
	if !o.isParent() {
		return
	}

	h.parents[path.Base(o.Name)] = o
	if w.UID != "" {
		o.hasFinalizer = len(slices.DeleteFunc(strings.Fields(w.Finalizers), isBuiltInFinalizer)) > 0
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

// namedIn returns the parent whose name appears in name as whole words, such as "shop" in "backup-shop-1". It prefers the longest match,
// and returns nil if there is none. To avoid chance matches, it considers only parents for which the controller has written something.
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

// nameIn returns the first name-like string in a request's body that contains a parent's name, or "" if there is none.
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

// Parents returns the parents for which the controller has made at least one write.
func (h *History) Parents() []*Object {
	return slices.DeleteFunc(slices.Clone(h.Objects), func(o *Object) bool { return !o.isParent() || !o.served })
}

// CleanupKinds returns the kinds of deletion that the controller has made for parents that were being finalized.
func (h *History) CleanupKinds() (kinds []WriteKind) {
	for _, w := range h.Writes {
		isCleanupDeletion := w.IsCleanup && w.Kind.Verb == Delete
		if isCleanupDeletion && !slices.Contains(kinds, w.Kind) {
			kinds = append(kinds, w.Kind)
		}
	}
	return kinds
}

// WasDeletedSince reports whether a parent has been deleted since an earlier History of the same run, from which earlier comes, was built.
func (h *History) WasDeletedSince(earlier *Object) bool {
	now := h.graph.ByUID(earlier.UID)
	return now != nil && now.deleted && !earlier.deleted
}
