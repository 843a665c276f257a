package objects

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Overdue is how much younger a parent must be to show that the controller has passed an older one by. The older one then gets that time
// again, since a new leader works off its backlog in any order.
const Overdue = 10 * time.Second

// Unfinished returns the parents that never got a kind of child that every parent with the same spec got before the first fault, although
// a younger parent got it. unchecked says why no parent could be compared; empty if one could.
func (s *Set) Unfinished() (harm []Violation, unchecked string) {
	required := s.requiredChildren()
	switch {
	case len(required) == 0:
		return nil, "no object got a child before the first fault"
	case !s.listed:
		return nil, "the objects could not be listed at the end"
	}
	unchecked = fmt.Sprintf("no parent stayed until one that was %v younger had its children; keep creating objects", Overdue)
	reported := map[*object]bool{}
	s.eachRequiredChild(required, func(parent *object, p spec, example *object) {
		younger, at := s.youngerParent(p, example.Resource)
		if younger == nil || at+Overdue > min(p.to, s.end) && parent.child(example.Resource) == nil {
			return
		}
		if s.firstFault <= at {
			unchecked = ""
		}
		if parent.child(example.Resource) != nil || reported[parent] {
			return
		}
		reported[parent] = true
		text := fmt.Sprintf("%s never got its %s, as every such parent did before the first fault; the younger %s got one at %s",
			parent.Object, example.kind(), younger.Object, record.Stamp(at))
		if w := parent.last; w.replica != 0 {
			text += fmt.Sprintf("\nthe last change for it: replica %d %s %s at %s", w.replica, w.Did, w.Object, record.Stamp(w.At))
		}
		harm = append(harm, Violation{parent.Cluster, p.from, text})
	})
	return harm, unchecked
}

// Backlog reports whether [Set.Unfinished] may miss a child unless the controller still creates it, and when it last created such a child.
func (s *Set) Backlog() (pending bool, finished time.Duration) {
	s.eachRequiredChild(s.requiredChildren(), func(parent *object, p spec, example *object) {
		if child := parent.child(example.Resource); child != nil {
			finished = max(finished, child.At)
		} else if p.to == forever {
			pending = true
		}
	})
	return pending, finished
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
			if f := (childKind{p.content, o.Resource}); o.At < p.to && p.from < s.firstFault && o.parent.child(o.Resource) == o {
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

// youngerParent returns the first parent that got the same spec much later than p began and then got such a child, and when it did.
func (s *Set) youngerParent(p spec, resource string) (parent *object, at time.Duration) {
	for _, o := range s.all {
		if o.createdAsChild() && o.Resource == resource && o.parent != nil && slices.ContainsFunc(o.parent.specs, func(q spec) bool {
			return q.content == p.content && p.from+Overdue <= q.from && q.from <= o.At
		}) {
			return o.parent, o.At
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
