package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/shown"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A Kubernetes controller does not show its cache, but its writes reveal a stale one. The right number of children and the right deletions
// depend on the controller, so each is compared with its own behaviour before the first fault.

// staleCache returns the signs that a replica relied on a stale cache.
func (m *manager) staleCache() []violation {
	if len(m.Faults) == 0 {
		return nil
	}
	objects := objectsOf(m.all)
	return slices.Concat(m.deadWatches(), m.extraChildren(objects), m.deletedAdoptions(objects))
}

// object is the history of a Kubernetes object, from the audit logs of all replicas.
type object struct {
	record.Deed          // the first change that showed it
	creator     *manager // nil unless a replica created it
	parent      *object  // its first owner now
	edited      bool     // its content has changed
	// twins is the number of identical children that its parent had when it was created, including itself. A child stops counting when it
	// is deleted or another client changes it, since it may need a replacement then.
	twins    int
	replaced bool
	// adopted is when another client gave it an owner; zero if none did, or if a replica has seen the object since.
	adopted time.Duration
	deleted *record.Deed
	deleter *manager
}

// objectsOf returns the objects in the order in which they appeared.
func objectsOf(managers []*manager) (all []*object) {
	type deed struct {
		record.Deed
		by *manager // nil if it is foreign
	}
	var deeds []deed
	for _, m := range managers {
		for _, d := range m.Deeds {
			if d.Did != record.Deleted { // a replacement may be created before the deletion is answered
				d.At = d.Done
			}
			if deeds = append(deeds, deed{Deed: d}); !d.Foreign {
				deeds[len(deeds)-1].by = m
			}
		}
	}
	slices.SortStableFunc(deeds, func(a, b deed) int { return cmp.Compare(a.At, b.At) })
	byUID, byName, children := map[string]*object{}, map[[2]string]*object{}, map[string][]*object{}
	for _, d := range deeds {
		name := [2]string{d.Resource, d.Name}
		switch o := byName[name]; {
		case d.Did == record.DeletedAll:
			for _, o := range all {
				o.replaced = o.replaced || o.Resource == d.Resource
			}
		case d.UID != "" && byUID[d.UID] == nil:
			o = &object{Deed: d.Deed}
			all, byUID[d.UID], byName[name] = append(all, o), o, o
			if d.Did == record.Created && d.Owner != "" {
				o.creator, children[d.Owner] = d.by, append(children[d.Owner], o)
			}
			for _, twin := range children[d.Owner] {
				if twin.Content == o.Content && !twin.replaced && twin.creator != nil {
					o.twins++
				}
			}
		case o == nil || o.deleted != nil:
		case d.Did == record.Deleted:
			o.deleted, o.deleter, o.replaced = &d.Deed, d.by, true
		default:
			o.edited, o.replaced = o.edited || d.Content != o.Content, o.replaced || d.Foreign || d.Owner != o.Owner
			if !d.Foreign || d.Owner == "" {
				o.adopted = 0
			} else if d.Owner != o.Owner {
				o.adopted = d.At
			}
			o.Owner = d.Owner
		}
	}
	for _, o := range all {
		o.parent = byUID[o.Owner]
	}
	return all
}

// extraChildren returns a violation for each child beyond the number that identical parents got before the first fault.
func (m *manager) extraChildren(objects []*object) (wrong []violation) {
	type family struct {
		parent   uint64
		resource string
	}
	children := slices.DeleteFunc(slices.Clone(objects), func(o *object) bool {
		return o.creator == nil || o.parent == nil || o.parent.edited
	})
	growing := map[*object]bool{} // parents that still got children after the first fault
	for _, o := range children {
		growing[o.parent] = o.At >= m.Faults[0].From
	}
	usual := map[family]int{}
	for _, o := range children {
		if f := (family{o.parent.Content, o.Resource}); !growing[o.parent] {
			usual[f] = max(usual[f], o.twins)
		}
	}
	for _, o := range children {
		if n := usual[family{o.parent.Content, o.Resource}]; o.creator == m && n > 0 && o.twins > n {
			wrong = append(wrong, violation{finding: "too many children", cluster: o.Cluster, at: o.At, text: fmt.Sprintf(
				"replica %d created %s, so %s had %d identical children; before the first fault such a parent got %d",
				m.Manager, o.Object, o.parent.Object, o.twins, n)})
		}
	}
	return wrong
}

// deletedAdoptions returns a violation for each object that the replica deleted without a precondition after another client had adopted
// it, provided that the controller spared all such objects that were adopted before the first fault.
func (m *manager) deletedAdoptions(objects []*object) (wrong []violation) {
	overlooked := func(o *object) bool {
		return o.deleter != nil && !o.deleted.Checked && o.deleted.At-o.adopted > m.Timing.Slack &&
			(o.parent == nil || o.parent.deleted == nil || o.parent.deleted.At > o.deleted.At)
	}
	adopted := slices.DeleteFunc(slices.Clone(objects), func(o *object) bool { return o.adopted == 0 })
	spares := map[string]bool{} // by resource
	for _, o := range adopted {
		if so, known := spares[o.Resource]; o.adopted < m.Faults[0].From {
			spares[o.Resource] = (so || !known) && !overlooked(o)
		}
	}
	for _, o := range adopted {
		if o.deleter == m && spares[o.Resource] && overlooked(o) {
			wrong = append(wrong, violation{finding: "deletes what was adopted", cluster: o.Cluster, at: o.deleted.At, text: fmt.Sprintf(
				"replica %d deleted %s %s after another client had adopted it; before the first fault it left adopted objects alone",
				m.Manager, o.Object, brief(o.deleted.At-o.adopted))})
		}
	}
	return wrong
}

// deadWatches returns a violation for each watch that a leader did not replace in time, while it kept a dead connection open.
func (m *manager) deadWatches() (wrong []violation) {
	resource := func(w record.Watch) string { name, _, _ := strings.Cut(w.Key, " "); return name }
	for _, f := range m.Faults {
		due := f.From + f.Allowance.Recovery
		leads := func(o record.Ownership) bool { return o.From <= f.From && due < m.OwnedUntil(o) }
		if !f.Scope.Strands || f.Scope.Manager != m.Manager || !f.InForce(due) || !slices.ContainsFunc(m.Owned, leads) {
			continue
		}
		for _, w := range m.ObjectWatches {
			replaces := func(next record.Watch) bool {
				return resource(next) == resource(w) && f.From < next.Opened && next.Opened <= due
			}
			if w.Opened <= f.From && f.From < m.Ended(w.Closed) && !slices.ContainsFunc(m.ObjectWatches, replaces) {
				wrong = append(wrong, violation{finding: "dead watch", cluster: w.Cluster, at: due, off: due - f.From, text: fmt.Sprintf(
					"replica %d still led %s after the connection of its watch of %s had died, and had not opened a new watch",
					m.Manager, brief(f.Allowance.Recovery), w.Key)})
			}
		}
	}
	return wrong
}

// A replica may open the same watch mostWatches times within watchWindow. client-go pauses for at least 0.8 s between two attempts.
const (
	mostWatches = 50
	watchWindow = 10 * time.Second
)

// watchRate judges how often a replica opened the same watch on its API server.
func (o Gentleness) watchRate(m *manager) record.Verdict {
	var most []record.Watch
	recent := map[string][]record.Watch{}
	for _, w := range m.ObjectWatches {
		same := append(recent[w.Key], w)
		for w.Opened-same[0].Opened > watchWindow {
			same = same[1:]
		}
		if recent[w.Key] = same; len(same) > len(most) {
			most = same
		}
	}
	first := most[0]
	text := fmt.Sprintf("replica %d opened %s of %s within %v, %d allowed", m.Manager, shown.Plural(len(most), "watch", "watches"),
		first.Key, watchWindow, mostWatches)
	v := passed(o, "%s", text)
	if len(most) > mostWatches {
		v = worstOf(o, m, []violation{{rule: "too many watches", cluster: first.Cluster, at: first.Opened, text: text}})
	}
	v.Manager = m.Manager
	return v
}
