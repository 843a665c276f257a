package objects

import (
	"fmt"
	"slices"
	"time"
)

// childKind is a kind of child of the parents with one spec.
type childKind struct {
	spec     uint64
	resource string
}

// reactionTime is how long a controller may take to give a parent the children that a new spec calls for.
const reactionTime = 2 * time.Second

// Duplicates returns the children beyond the number of identical ones that parents with the same spec got before the first fault. unchecked
// says why no child could be compared; empty if one could.
func (s *Set) Duplicates() (harm []Violation, unchecked string) {
	usual, known := s.baselineCopies()
	unchecked = "no object got a child after the first fault"
	compared := false
	for _, o := range s.all {
		if !o.createdAsChild() || o.parent == nil || o.At < s.firstFault {
			continue
		}
		// The controller may have acted on any spec that the parent has had.
		most, unknown := 0, false
		for _, p := range o.parent.specs {
			if p.from <= o.At {
				most, unknown = max(most, usual[childKind{p.content, o.Resource}]), unknown || !known[p.content]
			}
		}
		if unknown || most == 0 {
			unchecked = fmt.Sprintf("no %s with the same spec had all its children before the first fault", o.parent.kind())
			continue
		}
		if compared = true; o.copies > most {
			harm = append(harm, Violation{o.Cluster, o.At, fmt.Sprintf(
				"replica %d created %s, so %s had %d identical children; before the first fault such a parent got %d",
				o.replica, o.Object, o.parent.Object, o.copies, most)})
		}
	}
	if compared {
		unchecked = ""
	}
	return harm, unchecked
}

// baselineCopies returns the most identical children that a parent had before the first fault, and the specs that this is known for. A
// parent that still got children after that fault, without a new spec, may get ever more and does not count.
func (s *Set) baselineCopies() (usual map[childKind]int, known map[uint64]bool) {
	usual, known = map[childKind]int{}, map[uint64]bool{}
	for _, parent := range s.all {
		for _, p := range parent.specs {
			growing := slices.ContainsFunc(parent.children, func(o *object) bool {
				return o.createdAsChild() && s.firstFault <= o.At && o.At < p.to
			})
			if growing || p.from+reactionTime > s.firstFault {
				continue
			}
			known[p.content] = true
			for _, o := range parent.children {
				if f := (childKind{p.content, o.Resource}); o.At < p.to {
					usual[f] = max(usual[f], o.copies)
				}
			}
		}
	}
	return usual, known
}
