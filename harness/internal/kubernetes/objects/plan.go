package objects

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// maxNth limits WriteKind.Nth. Later writes with the same verb and resource in one reconcile are all treated as one kind.
const maxNth = 3

// A Ranking rates a write as the target of a fault. The lowest rank is the best, and a negative rank rules the write out.
type Ranking func(*History, *Write) int

// ForFailure is the [Ranking] for faults that fail a write. It prefers the first write of each verb and resource in a reconcile, because
// repeated writes often share their error handling.
func ForFailure(_ *History, w *Write) int {
	if w.Reconcile == nil {
		return 1
	}
	return 2 * (w.Kind.Nth - 1)
}

// ForKill is the [Ranking] for killing the controller after a write. It rules out the last write of a reconcile. It prefers the first write
// to a child, because a kill at that point leaves the most work unfinished.
func ForKill(_ *History, w *Write) int {
	if w.Reconcile == nil || w == w.Reconcile.writes[len(w.Reconcile.writes)-1] {
		return -1
	}
	isOfChild := func(w *Write) bool { return w.object != w.Reconcile.Parent }
	if first := slices.IndexFunc(w.Reconcile.writes, isOfChild); first >= 0 && w.Reconcile.writes[first] == w {
		return 0
	}
	return w.Kind.Nth
}

// ForDeletion is the [Ranking] for deleting the parent after a write. It prefers writes to the parent itself, since such a write may add a
// finalizer.
func ForDeletion(h *History, w *Write) int {
	switch {
	case w.Reconcile == nil || !h.IsExpendable(w.Reconcile.Parent):
		return -1
	case w.object == w.Reconcile.Parent:
		return 2 * (w.Kind.Nth - 1)
	}
	return 2*w.Kind.Nth - 1
}

// Kinds returns the kinds of the writes made since the given time, the best-ranked first. Kinds that occurred in only one burst come last,
// since they may never occur again. The seed breaks ties.
func (h *History) Kinds(since time.Duration, rank Ranking, seed uint64) (kinds []WriteKind) {
	const once = 1000
	ranks, first, recurs := map[WriteKind]int{}, map[WriteKind]time.Duration{}, map[WriteKind]bool{}
	for _, w := range h.Writes {
		k, r := w.Kind, rank(h, w)
		if r < 0 {
			continue
		}
		if k.Nth > maxNth {
			k = k.general()
		}
		if _, seen := first[k]; !seen {
			first[k] = w.At
		}
		recurs[k] = w.At-first[k] > time.Second // a single burst, as at startup, does not count
		if w.At < since {
			continue
		}
		if _, seen := ranks[k]; !seen {
			kinds, ranks[k] = append(kinds, k), r
		}
		ranks[k] = min(ranks[k], r)
	}
	for _, k := range kinds {
		if !recurs[k] {
			ranks[k] += once
		}
	}
	slices.SortFunc(kinds, func(a, b WriteKind) int { return strings.Compare(a.String(), b.String()) })
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	slices.SortStableFunc(kinds, func(a, b WriteKind) int { return cmp.Compare(ranks[a], ranks[b]) })
	return kinds
}

// Resources returns the resources that the controller watches and has written since the given time, followed by the watched resources of
// those writes' parents.
func (h *History) Resources(since time.Duration, watches []audit.ObjectWatch) []string {
	var written, parents, all []string
	for _, w := range h.Writes {
		if w.At >= since && w.Reconcile != nil {
			parents = append(parents, w.Reconcile.Parent.Resource)
		}
		if w.At >= since && (w.Reconcile == nil || w.object != w.Reconcile.Parent) {
			written = append(written, w.Resource)
		}
	}
	for _, resource := range append(written, parents...) {
		if !slices.Contains(all, resource) && slices.ContainsFunc(watches, func(w audit.ObjectWatch) bool {
			return strings.HasPrefix(w.Key+" ", resource+" ")
		}) {
			all = append(all, resource)
		}
	}
	return all
}

// IsExpendable reports whether a fault may delete o. It must be a parent that another client created, and the controller must also have
// served another such parent that was created at a different time. A lone parent may be configuration that everything else depends on.
func (h *History) IsExpendable(o *Object) bool {
	isWork := func(o *Object) bool { return o.Foreign && o.Did == audit.Created && o.Owner == "" && o.served }
	return isWork(o) && !o.deleted && slices.ContainsFunc(h.Objects, func(other *Object) bool {
		return other != o && isWork(other) && other.Resource == o.Resource && (other.At-o.At).Abs() > time.Second
	})
}

// Oldest returns the oldest expendable parent; nil if there is none.
func (h *History) Oldest() *Object {
	if i := slices.IndexFunc(h.Objects, h.IsExpendable); i >= 0 {
		return h.Objects[i]
	}
	return nil
}
