// Package objects follows the Kubernetes objects of a run through the replicas' audit logs, and finds those that ended up wrong.
//
// Correct behaviour differs between controllers, so each search compares a controller with what it did before the first fault.
package objects

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// forever is the end of a period that has not ended.
const forever = time.Duration(math.MaxInt64)

// Set has the objects of a run.
type Set struct {
	all []*object // in the order in which they appeared
	// firstFault and lastHeal are the start of the first fault and the end of the last one. Closing a replica counts as a fault.
	firstFault, lastHeal time.Duration
	end, slack           time.Duration
	listed               bool // the objects were listed at the end
}

// Violation is an object that ended up wrong.
type Violation struct {
	Cluster string
	At      time.Duration
	Text    string
}

// object is the history of one object.
type object struct {
	write    // the first that showed it; Owner is its first owner now
	parent   *object
	children []*object
	specs    []spec
	last     write // the latest write of a replica to it or to one of its children
	// copies is the number of identical children that its parent had when it was created, including itself. A child stops counting when it
	// is deleted or another client changes it, since it may need a replacement then.
	copies   int
	replaced bool
	// adopted is when another client gave it an owner; zero if none did, or if a replica has seen the object since.
	adopted time.Duration
	deleted *write
}

// write is a change of an object. replica is zero if the change is foreign.
type write struct {
	record.Deed
	replica int
}

// spec is a period in which an object had one content.
type spec struct {
	content  uint64
	from, to time.Duration
}

// kind returns the object's kind, such as ConfigMap.
func (o *object) kind() string { kind, _, _ := strings.Cut(o.Object, " "); return kind }

// createdAsChild reports whether a replica has created the object as a child.
func (o *object) createdAsChild() bool { return o.copies > 0 }

// FirstFault returns when the first fault began or the first replica was closed. If neither has happened, it returns the end of the run.
func FirstFault(r *record.Record) time.Duration {
	first := r.End
	for _, m := range append([]*record.Record{r}, r.Others...) {
		if m.ManagerClose >= 0 {
			first = min(first, m.ManagerClose)
		}
	}
	if len(r.Faults) > 0 {
		first = min(first, r.Faults[0].From)
	}
	return first
}

// Of returns the objects in the record of a run's first replica, which includes the others.
func Of(r *record.Record) *Set {
	s := &Set{firstFault: FirstFault(r), end: r.End, slack: r.Timing.Slack}
	var writes []write
	for _, m := range append([]*record.Record{r}, r.Others...) {
		for _, d := range m.Deeds {
			if d.Did != record.Deleted { // a replacement may be created before the deletion is answered
				d.At = d.Done
			}
			if d.Did == record.Found {
				s.listed, s.end = true, d.At
			}
			if writes = append(writes, write{Deed: d}); !d.Foreign {
				writes[len(writes)-1].replica = m.Manager
			}
		}
	}
	for _, f := range r.Faults {
		s.lastHeal = max(s.lastHeal, r.Ended(f.To))
	}
	for _, m := range append([]*record.Record{r}, r.Others...) {
		if m.ManagerClose < s.end {
			s.lastHeal = max(s.lastHeal, m.ManagerClosed)
		}
	}
	slices.SortStableFunc(writes, func(a, b write) int { return cmp.Compare(a.At, b.At) })
	s.replay(writes)
	return s
}

func (s *Set) replay(writes []write) {
	byUID, byName, created := map[string]*object{}, map[[2]string]*object{}, map[string][]*object{}
	for _, w := range writes {
		name := [2]string{w.Resource, w.Name}
		o := byName[name]
		switch {
		case w.Did == record.DeletedAll:
			for _, o := range s.all {
				o.replaced = o.replaced || o.Resource == w.Resource
			}
			continue
		case w.UID != "" && byUID[w.UID] == nil:
			o = &object{write: w, specs: []spec{{w.Content, w.At, forever}}}
			s.all, byUID[w.UID], byName[name] = append(s.all, o), o, o
			if w.Did == record.Created && w.Owner != "" && w.replica != 0 {
				created[w.Owner] = append(created[w.Owner], o)
				for _, twin := range created[w.Owner] {
					if twin.Content == o.Content && !twin.replaced {
						o.copies++
					}
				}
			}
		case o == nil || o.deleted != nil || w.Did == record.Found:
			continue
		default:
			o.apply(w)
		}
		if w.replica != 0 {
			cmp.Or(byUID[o.Owner], o).last = w
		}
	}
	for _, o := range s.all {
		if o.parent = byUID[o.Owner]; o.parent != nil {
			o.parent.children = append(o.parent.children, o)
		}
	}
}

// apply applies a later write to the object.
func (o *object) apply(w write) {
	current := &o.specs[len(o.specs)-1]
	switch {
	case w.Did == record.Deleted:
		o.deleted, o.replaced, current.to = &w, true, w.At
		return
	case w.UID == "": // the answer does not show the object
		o.replaced = true
		return
	case w.Content != current.content:
		current.to = w.At
		o.specs = append(o.specs, spec{w.Content, w.At, forever})
	}
	o.replaced = o.replaced || w.Foreign || w.Owner != o.Owner
	if !w.Foreign || w.Owner == "" {
		o.adopted = 0
	} else if w.Owner != o.Owner {
		o.adopted = w.At
	}
	o.Owner = w.Owner
}

// Learning reports whether the searches may soon have more to compare with: a new kind of child or adoption was seen within quiet, or
// other clients create objects of a kind that has been neither a parent nor a child yet.
func (s *Set) Learning(quiet time.Duration) bool {
	related, created, seen := map[string]bool{}, map[string]int{}, map[[2]string]bool{}
	for _, o := range s.all {
		if o.replica == 0 && o.Did == record.Created {
			created[o.Resource]++
		}
		if o.parent == nil {
			continue
		}
		pair := [2]string{o.parent.Resource, o.Resource}
		if !seen[pair] && s.end-max(o.At, o.adopted) < quiet {
			return true
		}
		seen[pair], related[o.Resource], related[o.parent.Resource] = true, true, true
	}
	for resource, n := range created {
		if !related[resource] && (n > 1 || len(related) == 0) { // a single object may be a setting
			return true
		}
	}
	return false
}

func formatDuration(d time.Duration) string { return d.Round(time.Millisecond).String() }
