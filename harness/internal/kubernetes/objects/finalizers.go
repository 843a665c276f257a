package objects

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// A controller may keep a finalizer on purpose, as for a volume that is in use, so a long wait proves nothing. A finalizer counts as
// forgotten only if the controller removes it as soon as an annotation triggers a reconcile, and removes it from other objects without an
// annotation.

// ResponseTime is how long an idle controller may take to respond to an annotation or a deletion.
const ResponseTime = 3 * time.Second

// finalizerHistory tracks the finalizers of one object.
type finalizerHistory struct {
	finalizers []string // the current finalizers
	// terminating is when the object was first seen with a deletion timestamp, or zero if it never was.
	terminating time.Duration
	// released holds the time at which each finalizer was removed from the terminating object.
	released map[string]time.Duration
}

// noteFinalizers updates the object's finalizer history with a write.
func (o *object) noteFinalizers(w write) {
	if w.UID == "" {
		return
	}
	now := strings.Fields(w.Finalizers)
	if o.terminating == 0 {
		if !w.Terminating || len(now) > 0 {
			o.finalizers = now
		}
		if !w.Terminating {
			return
		}
		o.terminating, o.released = min(w.At, o.deletedAt()), map[string]time.Duration{}
	}
	// Only process removals. Kubernetes adds no finalizer to a deleted object, so the result is right even if the replicas' audit logs are
	// merged out of order.
	o.finalizers = slices.DeleteFunc(o.finalizers, func(name string) bool {
		gone := !slices.Contains(now, name)
		if gone {
			o.released[name] = w.Done
		}
		return gone
	})
}

func (o *object) deletedAt() time.Duration {
	if o.deleted == nil {
		return forever
	}
	return o.deleted.At
}

// isKept reports whether the object has been deleted, but still exists because it has a finalizer.
func (s *Set) isKept(o *object) bool {
	return o.terminating > 0 && len(o.finalizers) > 0 && (o.found || !s.listed)
}

// mayBeHit reports whether a fault may have kept the controller from finishing an object's deletion.
func (s *Set) mayBeHit(o *object) bool {
	return s.isNearFault(o.terminating) || s.isNearFault(o.terminating+reactionTime)
}

// waitsWithoutFault reports whether any deleted object of the resource kept the finalizer for longer than [Overdue], although no fault was
// near its deletion.
func (s *Set) waitsWithoutFault(resource, finalizer string) bool {
	return slices.ContainsFunc(s.all, func(o *object) bool {
		until, released := o.released[finalizer]
		if !released && s.isKept(o) && slices.Contains(o.finalizers, finalizer) {
			until = s.end
		}
		return o.Resource == resource && o.terminating > 0 && until-o.terminating > Overdue && !s.mayBeHit(o)
	})
}

// goesPromptly reports whether an object of a resource has lost a finalizer soon after its deletion.
func (s *Set) goesPromptly(resource, finalizer string) bool {
	return slices.ContainsFunc(s.all, func(o *object) bool {
		at, released := o.released[finalizer]
		return o.Resource == resource && released && at-o.terminating <= Overdue
	})
}

// lingering returns the objects whose finalizer may have been forgotten.
func (s *Set) lingering() (all []suspect) {
	for _, o := range s.all {
		if s.isKept(o) && s.mayBeHit(o) && slices.ContainsFunc(o.finalizers, func(name string) bool {
			return !isBuiltInFinalizer(name) && !s.waitsWithoutFault(o.Resource, name)
		}) {
			all = append(all, suspect{o, o.terminating, true})
		}
	}
	return all
}

// releasedByAnnotation returns the finalizers that an object lost right after its annotation.
func (o *object) releasedByAnnotation() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(o.released)) {
		if a := o.annotated; a != nil && a.At <= o.released[name] && o.released[name] <= a.Done {
			names = append(names, name)
		}
	}
	return names
}

// Controls returns objects to delete as a control experiment, one for each finalizer that was removed only after an annotation and was
// never seen to be removed promptly. Deleting them shows whether the controller normally removes that finalizer by itself.
func (s *Set) Controls() (controls []audit.Write) {
	chosen := map[[2]string]bool{}
	for _, o := range s.all {
		for _, name := range o.releasedByAnnotation() {
			i := slices.IndexFunc(s.all, func(peer *object) bool {
				return peer.Resource == o.Resource && peer.found && peer.terminating == 0 && slices.Contains(peer.finalizers, name)
			})
			if key := [2]string{o.Resource, name}; i >= 0 && !chosen[key] && !s.goesPromptly(o.Resource, name) {
				chosen[key], controls = true, append(controls, s.all[i].Write)
			}
		}
	}
	return controls
}

// ForgottenFinalizers finds deleted objects that kept a finalizer until the harness annotated them. If no deletion could be judged,
// unchecked gives the reason.
func (s *Set) ForgottenFinalizers() (harm []Violation, unchecked string) {
	if !s.listed {
		return nil, notListed
	}
	unchecked = "no object with a finalizer was deleted during a fault"
	for _, o := range s.all {
		if o.terminating == 0 || o.terminating > s.end || !s.mayBeHit(o) {
			continue
		}
		if len(o.released)+len(o.finalizers) > 0 {
			unchecked = ""
		}
		for _, name := range o.releasedByAnnotation() {
			kept := formatDuration(o.released[name] - o.terminating)
			if s.goesPromptly(o.Resource, name) && !s.waitsWithoutFault(o.Resource, name) {
				harm = append(harm, o.violation(o.terminating, "%s was deleted, but kept its finalizer %s for %s, until an annotation "+
					"made the controller look at it; another %s lost it without one", o.Object, name, kept, o.kind()))
			} else {
				harm = append(harm, o.doubt("%s kept its finalizer %s for %s, until it got an annotation, but others wait too",
					o.Object, name, kept))
			}
		}
		i := slices.IndexFunc(o.finalizers, func(name string) bool { return !isBuiltInFinalizer(name) })
		if i >= 0 && s.isKept(o) {
			harm = append(harm, o.doubt("%s was deleted and still has its finalizer %s, which may wait on purpose",
				o.Object, o.finalizers[i]))
		}
	}
	return harm, unchecked
}
