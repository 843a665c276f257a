package objects

import (
	"fmt"
	"path"
	"slices"
	"time"
)

// childKind is a map key for the children of one resource whose parents have the same spec.
type childKind struct {
	spec     uint64
	resource string
}

// childCount is how many children of one resource a parent has had at once: identical ones, and in total.
type childCount struct{ identical, total int }

func (c childCount) max(other childCount) childCount {
	return childCount{max(c.identical, other.identical), max(c.total, other.total)}
}

// count returns how many children of o's resource its parent had right after o was created.
func (o *object) count() childCount { return childCount{len(o.twins), len(o.twins) + o.others} }

// exceeds reports whether creating o took its parent over both limits: identical children, and children in total. The first alone is not
// enough. If the controller skips one of a parent's specs, the parent gets the usual total, but more of its children are identical.
func (o *object) exceeds(limit childCount) bool {
	if o.copies <= limit.identical {
		return false
	}

	// The total may be exceeded only by a later sibling, so look ahead until o is deleted or the parent's spec changes.
	until := o.deletedAt()
	for _, p := range o.parent.specs {
		if o.At < p.to {
			until = min(until, p.to)
		}
	}

	return slices.ContainsFunc(o.parent.children, func(sibling *object) bool {
		coexists := o.At <= sibling.At && sibling.At <= until
		if sibling.Resource != o.Resource || !coexists {
			return false
		}

		return sibling.copies+sibling.others > limit.total
	})
}

// reactionTime is how long a controller may take to give a parent the children that a new spec calls for.
const reactionTime = 2 * time.Second

// correctionTime is how soon a controller deletes a child that it created by mistake. It notices the mistake as soon as its cache shows the
// other children.
const correctionTime = 5 * time.Second

// Duplicates finds parents that have too many identical children. The expected number comes from parents with the same spec: either the
// number that most older parents got, or the highest number before the first fault. If no child could be compared, unchecked gives the
// reason.
//
// A controller may also create children for a reason that no object shows, such as load. So an extra child is a violation only if the
// controller soon deletes it again, or if all extra children of that kind appeared near a fault.
func (s *Set) Duplicates() (harm []Violation, unchecked string) {
	baseline, known := s.baselineCopies()
	unchecked = "no object got a child after the first fault"
	compared := false
	var surplus []*object
	allowed, onDemand := map[*object]int{}, map[[2]string]bool{}
	for _, o := range s.all {
		if !o.createdAsChild() || o.parent == nil {
			continue
		}
		// The controller may have acted on any spec that the parent has had.
		var most childCount
		isKnown := true
		for _, p := range o.parent.specs {
			if p.from <= o.At {
				most = most.max(baseline[childKind{p.content, o.Resource}])
				isKnown = isKnown && known[p.content]
			}
		}
		isKnown = isKnown && most.identical > 0 && s.firstFault <= o.At
		if compared = compared || isKnown; !isKnown && s.firstFault <= o.At {
			unchecked = fmt.Sprintf("no %s with the same spec had all its children before the first fault", o.parent.kind())
		}
		n, exceeds := s.exceedsUsual(o)
		switch {
		case exceeds && o.isTakenBack(n):
			harm = append(harm, o.violation(o.At, "%s; most older parents with its spec got %d", o.surplusText(), n))
		case isKnown && o.exceeds(most):
			surplus = append(surplus, o)
			allowed[o] = most.identical
			kind := [2]string{o.parent.Resource, o.Resource}
			onDemand[kind] = onDemand[kind] || !s.cameWithFault(o)
		case exceeds:
			harm = append(harm, o.doubt("%s had %d identical children and most such parents %d, but it may have needed them",
				o.parent.Object, o.copies, n))
		}
	}
	for _, o := range surplus {
		if onDemand[[2]string{o.parent.Resource, o.Resource}] {
			harm = append(harm, o.doubt("%s had %d identical children instead of %d, but the controller adds some without a fault too",
				o.parent.Object, o.copies, allowed[o]))
		} else {
			harm = append(harm, o.violation(o.At, "%s; before the first fault such a parent got %d", o.surplusText(), allowed[o]))
		}
	}
	if compared {
		unchecked = ""
	}
	return harm, unchecked
}

func (o *object) surplusText() string {
	return fmt.Sprintf("replica %d created %s, so %s had %d identical children", o.replica, o.Object, o.parent.Object, o.copies)
}

// exceedsUsual returns n, the peak number of identical children that most older parents had, and whether child o takes its parent above
// that. It compares only parents in the same namespace that had the same specs in the same order.
func (s *Set) exceedsUsual(o *object) (n int, exceeds bool) {
	specs := slices.DeleteFunc(slices.Clone(o.parent.specs), func(p spec) bool { return p.from > o.At })
	if o.copies == 1 || len(specs) == 0 || slices.ContainsFunc(specs, func(p spec) bool { return p.content == unknown }) {
		return 0, false
	}
	var votes []childCount
	for _, peer := range s.all {
		if peer.At >= o.parent.At || len(peer.specs) < len(specs) || path.Dir(peer.Name) != path.Dir(o.parent.Name) ||
			!slices.EqualFunc(peer.specs[:len(specs)], specs, func(a, b spec) bool { return a.content == b.content }) {
			continue
		}
		var most childCount
		for _, child := range peer.children {
			if child.Resource == o.Resource && child.At < peer.specs[len(specs)-1].to {
				most = most.max(child.count())
			}
		}
		if most.identical > 0 {
			votes = append(votes, most)
		}
	}
	limit, ok := usual(votes)
	return limit.identical, ok && o.exceeds(limit)
}

// isTakenBack reports whether the controller itself treated o as a mistake: it created o shortly after the first identical child, soon
// deleted o or an identical sibling, and kept at least n of them.
func (o *object) isTakenBack(n int) bool {
	kept, corrected := 0, false
	for _, twin := range o.parent.children {
		switch d := twin.deleted; {
		case twin.Resource != o.Resource || twin.Content != o.Content:
		case d == nil || d.replica == 0 || o.parent.deletedAt() <= d.At:
			kept++
		case o.At <= d.At && d.At-o.At <= correctionTime && twin.Metadata == o.Metadata:
			corrected = true
		}
	}
	return corrected && kept >= n && o.At-o.twins[0].At <= correctionTime
}

// cameWithFault reports whether a fault can explain the creation of child o. That requires o to be created near a fault, and within
// [Overdue] of the previous identical child or of the latest fault event or takeover.
func (s *Set) cameWithFault(o *object) bool {
	last, _ := s.lastUpset(o.At)
	return s.isNearFault(o.At) && o.At-max(last, o.twins[len(o.twins)-2].At) <= Overdue
}

// baselineCopies returns, for each spec and resource, the largest number of children that a parent had before the first fault. known holds
// the specs for which there is such a baseline. A parent that got more children after that fault without a new spec is ignored, since it
// may keep growing by design.
func (s *Set) baselineCopies() (most map[childKind]childCount, known map[uint64]bool) {
	most = map[childKind]childCount{}
	known = map[uint64]bool{}
	for _, parent := range s.all {
		for _, p := range parent.specs {
			growing := slices.ContainsFunc(parent.children, func(o *object) bool {
				return o.createdAsChild() && s.firstFault <= o.At && o.At < p.to
			})
			if growing || p.content == unknown || p.from+reactionTime > s.firstFault {
				continue
			}
			known[p.content] = true
			for _, o := range parent.children {
				if f := (childKind{p.content, o.Resource}); o.At < p.to {
					most[f] = most[f].max(o.count())
				}
			}
		}
	}
	return most, known
}
