package objects

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Overdue is how much younger a parent must be to show that the controller has passed an older one by.
const Overdue = 10 * time.Second

// Unfinished returns the parents that never got a kind of child that every parent with the same spec got before the first fault, although
// a younger parent got it. unchecked says why no parent could be compared; empty if one could.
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
		first := slices.IndexFunc(parent.specs, func(q spec) bool { // the reconcile that lacks the child may precede an edit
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
	if parent.hasFailed() { // Failed judges that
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

// eachRequiredChild calls f with each spec that a parent got before the last fault ended, and an example of each kind of child that it
// requires.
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

// youngerParent returns the first parent that got the same spec much later than an older one and has such a child, and since when.
//
// A child that came before that spec may be one that only the earlier spec calls for. So it counts only if the leader had begun with the
// older parent before its edit too, and has led ever since.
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
