package writes

import (
	"path"
	"regexp"
	"slices"

	"github.com/stormwatch/stormwatch/harness/record"
)

func (o *Object) isParent() bool { return o.reconcile != nil && o.Owner == "" }

// isFinalizing reports whether the object is a deleted parent that a finalizer still keeps.
func (o *Object) isFinalizing() bool { return o.isParent() && o.deleted && len(o.finalizers) > 0 }

// ParentsHaveFinalizers reports whether any parent has ever had a finalizer.
func (h *History) ParentsHaveFinalizers() bool { return h.hasFinalizers }

// WasDeletedSince reports whether a parent from an earlier history of the run has been deleted since then.
func (h *History) WasDeletedSince(earlier *Object) bool {
	now := h.graph.ByUID(earlier.UID)
	return now != nil && now.deleted && !earlier.deleted
}

// ParentOf returns the parent that a write is for; nil if that is unknown. An object that cannot have an owner reference, such as a
// cluster-wide one, is often named after its parent. So without an owner, it is the parent with the longest name within the object's.
func (h *History) ParentOf(w *Write) (parent *Object) {
	if w.Reconcile != nil {
		return w.Reconcile.Parent
	}

	longest := 0
	for _, o := range h.Objects {
		name := path.Base(o.Name)
		isCandidate := o.isParent() && o.served && len(name) >= longest
		if isCandidate && containsWord(path.Base(w.Name), name) {
			parent = o
			longest = len(name)
		}
	}
	return parent
}

func containsWord(text, word string) bool {
	return regexp.MustCompile(`\b` + regexp.QuoteMeta(word) + `\b`).MatchString(text)
}

// IsCleanup reports whether the latest write is one that a finalizer waits for: it changes another object for a deleted parent. If its
// parent is unknown, it must be a deletion while some parent is being finalized.
func (h *History) IsCleanup(w *Write) bool {
	if parent := h.ParentOf(w); parent != nil {
		return parent != w.object && parent.isFinalizing()
	}

	return w.Did == record.Deleted && slices.ContainsFunc(h.Objects, (*Object).isFinalizing)
}
