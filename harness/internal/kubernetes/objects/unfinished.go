package objects

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Overdue is how long a parent may wait for the controller. If a parent that is this much younger has been served, the controller has
// skipped the older one.
const Overdue = 10 * time.Second

// Unfinished finds parents that never got a required child, although a younger parent did. A kind of child is required if every parent with
// the same spec got one before the first fault. If no parent could be compared, unchecked gives the reason.
func (s *Set) Unfinished() (harm []Violation, unchecked string) {
	required := s.requiredChildren()
	switch {
	case len(required) == 0:
		return nil, "no object got a child before the first fault"
	case !s.listed:
		return nil, notListed
	}
	unchecked = fmt.Sprintf("no parent stayed until one that was %v younger had its children; keep creating objects", Overdue)
	reported := map[*object]bool{}
	s.eachRequiredChild(required, func(parent *object, p spec, example *object) {
		younger, at := s.youngerParent(parent, p, example.Resource)
		if younger == nil || at+Overdue > p.to && parent.child(example.Resource) == nil {
			return
		}
		if s.firstFault <= at {
			unchecked = ""
		}
		if parent.child(example.Resource) != nil || reported[parent] || p.to == forever && (!parent.found || parent.terminating > 0) {
			return
		}
		reported[parent] = true
		if why := cmp.Or(s.whyChildless(parent, example.Resource), s.whyUnsettled(parent, min(p.to, s.end))); why != "" {
			if p.to == forever {
				harm = append(harm, parent.doubt("%s still lacks its %s, but %s", parent.Object, example.kind(), why))
			}
			return
		}
		text := fmt.Sprintf("%s had not got its %s by %s, as every such parent did before the first fault; the younger %s got one at %s",
			parent.Object, example.kind(), record.Stamp(min(p.to, s.end)), younger.Object, record.Stamp(at))
		if w := parent.last; w.replica != 0 {
			text += fmt.Sprintf("\nthe last change for it: replica %d %s %s at %s", w.replica, w.Did, w.Object, record.Stamp(w.At))
		}
		// Date the violation by the parent's first spec that required this child, since the faulty reconcile may have come before an edit.
		first := slices.IndexFunc(parent.specs, func(q spec) bool {
			return slices.ContainsFunc(required[q.content], func(o *object) bool { return o.Resource == example.Resource })
		})
		harm = append(harm, parent.violation(parent.specs[first].from, "%s", text))
	})
	if len(harm) == 0 && s.hasBacklog() {
		unchecked = backlogRemains
	}
	return harm, unchecked
}

// whyChildless returns why a correct controller may give a parent no child of a resource, or "" if nothing recorded explains it.
func (s *Set) whyChildless(parent *object, resource string) string {
	if parent.hasFailed() { // Set.Failed judges such a parent
		return "its status says that it has failed"
	}

	didWell := func(o *object) bool { return o.Resource == parent.Resource && o.child(resource) != nil }
	if len(parent.children) == 0 && parent.reconciled &&
		!slices.ContainsFunc(s.all, func(o *object) bool { return didWell(o) && slices.Contains(o.statuses, parent.status()) }) {
		return mayBeRejected
	}
	return s.outsideCause(parent, func(root *object) bool {
		return didWell(root) || slices.ContainsFunc(root.children, didWell)
	})
}

// childless returns the parents that lack a child for no known reason.
func (s *Set) childless() (all []suspect) {
	s.eachRequiredChild(s.requiredChildren(), func(parent *object, p spec, example *object) {
		if p.to == forever && parent.child(example.Resource) == nil && s.whyChildless(parent, example.Resource) == "" {
			younger, _ := s.youngerParent(parent, p, example.Resource)
			all = append(all, suspect{parent, p.from, younger != nil})
		}
	})
	return all
}

// eachRequiredChild calls f for each combination of a parent, a spec that it got before the last fault ended, and a kind of child that this
// spec requires. example is an existing child of that kind.
func (s *Set) eachRequiredChild(required map[uint64][]*object, f func(parent *object, p spec, example *object)) {
	for _, parent := range s.all {
		for _, p := range parent.specs {
			for _, example := range required[p.content] {
				if p.from <= s.lastHeal {
					f(parent, p, example)
				}
			}
		}
	}
}

// requiredChildren returns, for each spec, an example of each kind of child that every parent with that spec got before the first fault. A
// parent does not count if it had less time than another one needed.
func (s *Set) requiredChildren() map[uint64][]*object {
	examples, slowest := map[childKind]*object{}, map[childKind]time.Duration{}
	for _, o := range s.all {
		if !o.createdAsChild() || o.parent == nil || o.At >= s.firstFault {
			continue
		}
		for _, p := range o.parent.specs {
			if f := (childKind{p.content, o.Resource}); o.At < p.to && p.from < s.firstFault && o.parent.child(o.Resource) == o &&
				p.content != unknown {
				examples[f], slowest[f] = o, max(slowest[f], o.At-p.from)
			}
		}
	}
	maps.DeleteFunc(examples, func(f childKind, _ *object) bool {
		return slices.ContainsFunc(s.all, func(parent *object) bool {
			return parent.child(f.resource) == nil && slices.ContainsFunc(parent.specs, func(p spec) bool {
				return p.content == f.spec && p.from+slowest[f]+reactionTime < min(p.to, s.firstFault)
			})
		})
	})
	required := map[uint64][]*object{}
	for f, o := range examples {
		required[f.spec] = append(required[f.spec], o)
		slices.SortFunc(required[f.spec], func(a, b *object) int { return slices.Index(s.all, a) - slices.Index(s.all, b) })
	}
	return required
}

// youngerParent returns the first parent that got spec p at least [Overdue] after older did, and that has a child of the resource. at is
// the time from which it had both the spec and the child.
//
// A child that was created before the younger parent got that spec may belong to its previous spec. Such a child counts only if older also
// had a child before it got the spec, and the leader has not changed since older was created.
func (s *Set) youngerParent(older *object, p spec, resource string) (parent *object, at time.Duration) {
	begun := len(older.children) > 0 && older.children[0].At < p.from &&
		!slices.ContainsFunc(s.takeovers, func(at time.Duration) bool { return at > older.At })
	for _, o := range s.all {
		if !o.createdAsChild() || o.Resource != resource || o.parent == nil {
			continue
		}
		for _, q := range o.parent.specs {
			if q.content == p.content && p.from+Overdue <= q.from && (q.from <= o.At || begun && o.deleted == nil) {
				return o.parent, max(o.At, q.from)
			}
		}
	}
	return nil, 0
}

// child returns the first child of a resource that the object has ever had; nil if it had none.
func (o *object) child(resource string) *object {
	if i := slices.IndexFunc(o.children, func(c *object) bool { return c.Resource == resource }); i >= 0 {
		return o.children[i]
	}
	return nil
}
