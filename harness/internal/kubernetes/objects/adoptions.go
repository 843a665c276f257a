package objects

import "fmt"

// DeletedInUse finds objects that a replica deleted without a precondition after another client had adopted them by setting an owner
// reference. That is a violation only if the controller kept all objects of that resource which were adopted before the first fault. If no
// object could be judged, unchecked gives the reason.
func (s *Set) DeletedInUse() (harm []Violation, unchecked string) {
	overlooked := func(o *object) bool {
		d := o.deleted
		return d != nil && d.replica != 0 && !d.Checked && d.At-o.adopted > s.slack &&
			(o.parent == nil || o.parent.deleted == nil || o.parent.deleted.At > d.At)
	}
	spares := map[string]bool{} // by resource
	for _, o := range s.all {
		if spared, known := spares[o.Resource]; 0 < o.adopted && o.adopted < s.firstFault {
			spares[o.Resource] = (spared || !known) && !overlooked(o)
		}
	}
	unchecked = "no other client adopted an object"
	compared := false
	for _, o := range s.all {
		spared, known := spares[o.Resource]
		switch {
		case o.adopted == 0:
		case !known:
			unchecked = fmt.Sprintf("no %s was adopted before the first fault", o.kind())
		case !spared:
			unchecked = fmt.Sprintf("the controller deletes an adopted %s without a fault too", o.kind())
		case overlooked(o):
			harm = append(harm, o.violation(o.deleted.At,
				"replica %d deleted %s %s after another client had adopted it; before the first fault it left adopted objects alone",
				o.deleted.replica, o.Object, formatDuration(o.deleted.At-o.adopted)))
		}
		compared = compared || spared
	}
	if compared {
		unchecked = ""
	}
	return harm, unchecked
}
