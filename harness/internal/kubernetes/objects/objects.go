// Package objects follows the Kubernetes objects of a run through the replicas' audit logs, and finds those that ended up wrong.
//
// Correct behaviour differs between controllers, so each search compares a controller with itself: with what it did before the first fault,
// or with what it did for most parents of the same spec. A parent is an object that owns other objects, its children.
//
// Begin reading at [Of]. The searches are [Set.Unfinished], [Set.Duplicates], [Set.Failed], [Set.ForgottenFinalizers] and
// [Set.DeletedInUse]. [TraceHits] attributes a failure to the fault that caused it, and [History] chooses the writes that faults target.
package objects

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/record"
)

// forever is the end of a period that has not ended.
const forever = time.Duration(math.MaxInt64)

// unknown is the content hash of an object after a write whose response did not include the content.
const unknown = 0

// notListed is the reason that a search gives if it needs the final list of objects, and the run has none.
const notListed = "no object was listed at the end"

// minPeers is how many parents must have the same outcome for it to count as usual. They must also be the majority.
const minPeers = 5

// Set holds the history of every Kubernetes object in a run.
type Set struct {
	all []*object // in the order in which they appeared
	// firstFault and lastHeal are the start of the first fault and the end of the last one. Closing a replica counts as a fault.
	firstFault, lastHeal time.Duration
	end, slack           time.Duration
	listed               bool // the objects were listed at the end
	// faults are the periods of all faults. takeovers are the times, after the first fault, at which a replica became the leader.
	faults    []period
	takeovers []time.Duration
	// progress is when a replica last made a write that was not a repeat, up to the final listing. growth is when a replica last repeated a
	// write but thereby added a child, by the resource of the top-level owner.
	progress time.Duration
	growth   map[string]time.Duration
}

type period struct{ from, to time.Duration }

// Violation is an object that ended up wrong.
type Violation struct {
	Cluster string
	At      time.Duration
	Text    string
	// Kind is that of the object's topmost owner, such as Database. Each kind has its own reconciler, and so its own bugs.
	Kind string
	// Doubtful means that a correct controller may have done this too. The run is then not judged, and Text gives the reason.
	Doubtful bool
}

// object is the history of one object.
type object struct {
	write    // the first write that showed the object; Owner is kept up to date
	parent   *object
	children []*object
	specs    []spec
	last     write // a replica's latest write to a child, or to the object if it has no owner
	// copies is the number of identical children that the parent had when this object was created, including this object. A child stops
	// counting when it is deleted or another client changes it, since the controller may then have to replace it.
	copies   int
	replaced bool
	// twins are the identical children that existed then, including this object and those that another client has changed.
	twins []*object
	// others is the number of the parent's children that had the same resource but different content when this object was created.
	others int
	// adopted is when another client gave the object an owner. It is zero if none did, or if a replica has written the object since.
	adopted time.Duration
	deleted *write
	found   bool // the object is in the final listing
	// annotated is the write with which the harness annotated the object, or nil.
	annotated *write

	statusHistory
	finalizerHistory
	root   *object // the topmost owner, or the object itself
	family         // used only if the object is a root
}

// write is a change of an object. replica is the number of the replica that made it, or zero for any other client.
type write struct {
	audit.Write
	replica int
}

// spec is a period in which an object's content, apart from metadata and status, did not change.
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

// Of builds the set of objects from the record of a run's first replica, which includes the records of the other replicas.
func Of(r *record.Record) *Set { return of(r, true) }

// of implements [Of]. If toListing is true, the set ends at the final listing of objects, and otherwise at the end of the record.
func of(r *record.Record, toListing bool) *Set {
	s := &Set{firstFault: FirstFault(r), end: r.End, slack: r.Timing.Slack, growth: map[string]time.Duration{}}
	var writes []write
	for _, m := range append([]*record.Record{r}, r.Others...) {
		for _, d := range m.Kubernetes.Writes {
			// Order most writes by the time of their response. A deletion keeps the time of its request, because a replacement may be
			// created before the deletion is answered.
			if d.Did != audit.Deleted && d.Did != audit.Annotated {
				d.At = d.Done
			}
			if d.Did == audit.Found && toListing {
				s.listed, s.end = true, d.At
			}
			if writes = append(writes, write{Write: d}); !d.Foreign {
				writes[len(writes)-1].replica = m.Manager
			}
		}
	}
	for _, f := range r.Faults {
		s.faults = append(s.faults, period{f.From, r.Ended(f.To)})
	}
	for _, m := range append([]*record.Record{r}, r.Others...) {
		if 0 <= m.ManagerClose && m.ManagerClose < s.end {
			s.faults = append(s.faults, period{m.ManagerClose, max(m.ManagerClose, m.ManagerClosed)})
		}
		for _, o := range m.Owned {
			if s.firstFault <= o.From && o.From < s.end {
				s.takeovers = append(s.takeovers, o.From)
			}
		}
	}
	for _, f := range s.faults {
		s.lastHeal = max(s.lastHeal, f.to)
	}
	slices.SortStableFunc(writes, func(a, b write) int { return cmp.Compare(a.At, b.At) })
	s.replay(writes)
	return s
}

func (s *Set) replay(writes []write) {
	graph := newOwnerGraph(func(o *object) string { return o.Owner })
	created := map[string][]*object{}
	for _, w := range writes {
		o := cmp.Or(graph.ByUID(w.UID), graph.ByName(w.Resource, w.Name))
		switch {
		case w.Did == audit.DeletedAll:
			for _, o := range s.all {
				o.replaced = o.replaced || o.Resource == w.Resource
			}
			continue
		case w.UID != "" && graph.ByUID(w.UID) == nil:
			o = &object{write: w, specs: []spec{{w.Content, w.At, forever}}}
			// The items in a list response have no kind field, so their content hash is not comparable with that of a write.
			if w.Did == audit.Found {
				o.specs[0].content = unknown
			}
			s.all = append(s.all, o)
			graph.Add(w.Write, o)
			if w.Did == audit.Created && w.Owner != "" && w.replica != 0 {
				created[w.Owner] = append(created[w.Owner], o)
				o.countTwins(created[w.Owner])
			}
			if w.Did == audit.Deleted {
				o.apply(w)
			}
		case o == nil:
			continue
		case w.Did == audit.Found:
			o.Owner = cmp.Or(o.Owner, w.Owner) // the adoption may be missing from the audit logs
		case w.Did == audit.Annotated:
			o.annotated = &w
		case o.deleted == nil:
			o.apply(w)
		}
		o.found = o.found || w.Did == audit.Found
		if w.replica != 0 {
			cmp.Or(graph.Owner(o), o).last = w
		}
		o.root = graph.Root(o)
		s.noteProgress(o, w)
		o.noteStatus(w)
		o.noteFinalizers(w)
	}
	for _, o := range s.all {
		if o.parent = graph.Owner(o); o.parent != nil {
			o.parent.children = append(o.parent.children, o)
		}
	}
}

// countTwins sets twins, copies and others for a new child. siblings are all children that replicas have created for its parent, including
// o.
func (o *object) countTwins(siblings []*object) {
	for _, sibling := range siblings {
		if sibling.Resource != o.Resource || sibling.deleted != nil {
			continue
		}

		identical := sibling.Content == o.Content && !o.Partial
		if sibling != o && !identical {
			o.others++
			continue
		}

		o.twins = append(o.twins, sibling)
		if !sibling.replaced {
			o.copies++
		}
	}
}

// apply applies a later write to the object.
func (o *object) apply(w write) {
	current := &o.specs[len(o.specs)-1]
	switch {
	case w.Did == audit.Deleted || w.Terminating: // the deletion itself may be missing from the audit logs
		if w.Did != audit.Deleted {
			w.replica = 0
		}
		o.deleted, o.replaced, current.to = &w, true, w.At
		return
	case w.UID == "" && !w.Partial: // the request has failed, and may have been applied
		o.replaced = true
		return
	case w.Partial && w.UID != "" && !w.Foreign: // a replica's metadata-only write leaves the spec unchanged
	case w.Content != current.content:
		current.to = w.At
		o.specs = append(o.specs, spec{w.Content, w.At, forever})
	}
	if w.UID == "" { // the response for a subresource does not show the owner
		if o.replaced = true; !w.Foreign {
			o.adopted = 0
		}
		return
	}
	o.replaced = o.replaced || w.Foreign || w.Owner != o.Owner
	if !w.Foreign || w.Owner == "" {
		o.adopted = 0
	} else if w.Owner != o.Owner {
		o.adopted = w.At
	}
	o.Owner = w.Owner
}

// Learning reports whether the run should wait longer before its first fault, because the baseline is still growing. That is so if a new
// pair of parent and child resources appeared within the last quiet period, or if other clients create objects of a resource that has been
// neither a parent nor a child yet.
func (s *Set) Learning(quiet time.Duration) bool {
	related, created, seen := map[string]bool{}, map[string]int{}, map[[2]string]bool{}
	for _, o := range s.all {
		if o.replica == 0 && o.Did == audit.Created {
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
		if !related[resource] && (n > 1 || len(related) == 0) { // a lone object may just be configuration
			return true
		}
	}
	return false
}

// lastUpset returns the latest time up to at when a fault began or ended or a replica became the leader, and whether a fault was active at
// that point. Before the first fault, it returns a time long before the run.
func (s *Set) lastUpset(at time.Duration) (last time.Duration, inFault bool) {
	last = -time.Hour
	for _, f := range s.faults {
		if f.to <= at {
			last = max(last, f.to)
		} else if f.from <= at {
			last, inFault = max(last, f.from), true
		}
	}
	for _, takeover := range s.takeovers {
		if takeover <= at {
			last = max(last, takeover)
		}
	}
	return last, inFault
}

// isNearFault reports whether a fault may explain what happened at the given time. That includes a period after each fault and takeover, in
// which the controller works through its queue.
func (s *Set) isNearFault(at time.Duration) bool {
	last, inFault := s.lastUpset(at)
	return inFault || at-last <= 2*Overdue
}

// usual returns the value that occurs at least minPeers times in votes and makes up more than half of them, if there is one.
func usual[T comparable](votes []T) (value T, ok bool) {
	counts := map[T]int{}
	for _, v := range votes {
		if counts[v]++; counts[v] >= minPeers && 2*counts[v] > len(votes) {
			return v, true
		}
	}
	return value, false
}

// violation returns a definite [Violation] for the object. The method doubt returns one that a correct controller could also cause.
func (o *object) violation(at time.Duration, format string, args ...any) Violation {
	return Violation{Cluster: o.Cluster, At: at, Text: fmt.Sprintf(format, args...), Kind: o.root.kind()}
}

func (o *object) doubt(format string, args ...any) Violation {
	return Violation{Cluster: o.Cluster, Text: fmt.Sprintf(format, args...), Doubtful: true}
}

func formatDuration(d time.Duration) string { return d.Round(time.Millisecond).String() }
