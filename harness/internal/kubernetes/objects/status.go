package objects

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// statusHistory tracks an object's status, and the edits that clients other than the controller have made to it.
type statusHistory struct {
	statuses []string // the successive statuses, without consecutive repeats
	// request concatenates the content and metadata hashes of all edits by other clients, in order. requested is the time of the last edit.
	request   string
	requested time.Duration
	// content and metadata are the hashes from the latest response that showed them.
	content, metadata uint64
	// given lists what other clients have done to the object: "edited", "deleted", or a status that they wrote, as a kubelet does.
	given []string
	// reported means that another client has changed the object's status, and reconciled means that a replica has.
	reported, reconciled bool
}

// isEdit reports whether a write is another client's change of the object's content or metadata, before the listing.
func (o *object) isEdit(w write) bool {
	return w.Foreign && !o.found && (w.Partial || w.UID != "" && (w.Content != o.content || w.Metadata != o.metadata))
}

func (o *object) status() string {
	if len(o.statuses) == 0 {
		return ""
	}
	return o.statuses[len(o.statuses)-1]
}

// noteStatus updates the object's status history with a write.
func (o *object) noteStatus(w write) {
	if w.Did == audit.Annotated { // the controller's response arrives as separate writes
		return
	}
	given := ""
	if o.isEdit(w) {
		o.request, o.requested, given = fmt.Sprint(o.request, " ", w.Content, w.Metadata), w.At, "edited"
	}
	if w.Did == audit.Deleted && w.Foreign {
		given = "deleted"
	}
	if w.UID != "" && !w.Partial && (len(o.statuses) == 0 || w.Status != o.status()) {
		if len(o.statuses) > 0 && w.Did == audit.Changed {
			if o.reconciled = o.reconciled || !w.Foreign; w.Foreign {
				o.reported, given = true, w.Status
			}
		}
		o.statuses = append(o.statuses, w.Status)
	}
	if given != "" && !slices.Contains(o.given, given) {
		o.given = append(o.given, given)
	}
	if w.UID != "" && (w.Did == audit.Found || !o.found) {
		if o.metadata = w.Metadata; !w.Partial {
			o.content = w.Content
		}
	}
}

// failure matches a phase, condition or reason that indicates a failure. It does not match states such as Completed or Rejected, which a
// controller chooses deliberately.
var failure = regexp.MustCompile(
	`(?i)fail(ed|ure|ing)|error|abort|degraded|broken|\bstalled|stuck|crash|fatal|unhealthy|alreadyexists`)

// negation matches a name such as NoErrors.
var negation = regexp.MustCompile(`^No[A-Z]`)

// parseStatus returns the phase and the true conditions of a status, and whether the status indicates a failure.
func parseStatus(status string) (holds []string, failed bool) {
	for item := range strings.SplitSeq(status, ", ") {
		if condition, isFalse := strings.CutPrefix(item, "not "); isFalse {
			kind, reason, _ := strings.Cut(condition, " (")
			failed = failed || failure.MatchString(reason) && !negation.MatchString(reason) && !failure.MatchString(kind)
		} else if item != "" {
			holds, failed = append(holds, item), failed || failure.MatchString(item) && !negation.MatchString(item)
		}
	}
	return holds, failed
}

// satisfies reports whether a status has the phase and the true conditions of another.
func satisfies(status, other string) bool {
	holds, _ := parseStatus(status)
	wanted, _ := parseStatus(other)
	return !slices.ContainsFunc(wanted, func(item string) bool { return !slices.Contains(holds, item) })
}

func (o *object) hasFailed() bool { _, failed := parseStatus(o.status()); return failed }

// peers is a group of parents that other clients have created and edited in the same way, so they should end with the same status.
type peers struct {
	all   []*object
	usual string // the phase and true conditions that most of them end with, if any
}

// peerGroups groups the parents by resource, namespace and history of edits. It includes only parents that another client created, that
// still exist, and whose status only the controller writes.
func (s *Set) peerGroups() (groups []*peers) {
	type key struct {
		resource, namespace, request string
		content                      uint64
	}
	byKey := map[key]*peers{}
	for _, o := range s.all {
		if o.Did != audit.Created || !o.Foreign || o.root != o || o.deleted != nil || o.reported || s.listed && !o.found {
			continue
		}
		k := key{o.Resource, path.Dir(o.Name), o.request, o.content}
		if byKey[k] == nil {
			byKey[k] = &peers{}
			groups = append(groups, byKey[k])
		}
		byKey[k].all = append(byKey[k].all, o)
	}
	for _, g := range groups {
		var votes []string
		for _, o := range g.all {
			// A parent that failed near a fault gets no vote. Otherwise failure would become the usual status if faults affected most
			// parents.
			if holds, failed := parseStatus(o.status()); o.reconciled && (!failed || !s.isNearFault(o.progress)) {
				votes = append(votes, strings.Join(holds, ", "))
			}
		}
		g.usual, _ = usual(votes)
	}
	return groups
}

// isPassedBy reports whether o lacks the usual status although both an older and a much younger peer have it. Without both, o's age or an
// exhausted quota could explain the difference.
func (g *peers) isPassedBy(o *object) bool {
	older, younger := false, false
	for _, peer := range g.all {
		if satisfies(peer.status(), g.usual) {
			older, younger = older || peer.requested < o.requested, younger || peer.requested >= o.requested+Overdue
		}
	}
	return g.usual != "" && older && younger && !satisfies(o.status(), g.usual)
}

// excuse returns why a correct controller may leave a parent with its status, or "" if nothing recorded explains it.
func (s *Set) excuse(g *peers, o *object) string {
	hasUsual := func(status string) bool { return g.usual != "" && satisfies(status, g.usual) }
	switch {
	case slices.ContainsFunc(g.all, func(peer *object) bool {
		i := slices.Index(peer.statuses, o.status())
		return i >= 0 && slices.ContainsFunc(peer.statuses[i:], hasUsual)
	}):
		return "others have had that status for a while"
	case !o.hasFailed():
		return "that need not be a failure"
	case len(o.children) == 0 && !slices.ContainsFunc(o.statuses, hasUsual):
		return mayBeRejected
	}
	return s.outsideCause(o, func(root *object) bool { return hasUsual(root.status()) && slices.Contains(g.all, root) })
}

const mayBeRejected = "it got no child, so the controller may have rejected it"

// outsideCause returns a reason not to blame the controller if other clients may have caused a parent's problem, and otherwise "". That is
// the case if they gave one of its descendants a failed status, or treated the descendants differently from those of most healthy parents,
// as when a kubelet never starts a Pod.
func (s *Set) outsideCause(parent *object, didWell func(root *object) bool) string {
	type treatment struct{ resource, given string } // given is empty if the descendant was left alone
	var own []treatment
	ordinary, touched, well := map[treatment]map[*object]bool{}, map[string]bool{}, map[*object]bool{}
	for _, o := range s.all {
		if o.root == o {
			continue
		}
		all := o.given
		if touched[o.Resource] = touched[o.Resource] || len(all) > 0; len(all) == 0 {
			all = []string{""}
		}
		for _, given := range all {
			switch t := (treatment{o.Resource, given}); {
			case o.root == parent.root:
				own = append(own, t)
			case didWell(o.root):
				if ordinary[t] == nil {
					ordinary[t] = map[*object]bool{}
				}
				ordinary[t][o.root], well[o.root] = true, true
			}
		}
	}
	for _, t := range own {
		if _, failed := parseStatus(t.given); failed || touched[t.resource] && 2*len(ordinary[t]) <= len(well) {
			return "another client has treated its children differently"
		}
	}
	return ""
}

// failing returns the parents that have an unexplained failed status, ordered by their last progress.
func (s *Set) failing() (all []suspect) {
	for _, g := range s.peerGroups() {
		for _, o := range g.all {
			if o.hasFailed() && (g.usual == "" || s.excuse(g, o) == "") {
				all = append(all, suspect{o, o.requested, g.isPassedBy(o)})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b suspect) int { return cmp.Compare(a.progress, b.progress) })
	return all
}

// Failed finds parents that end with a failed status even after an annotation made the controller retry, although most parents with the
// same spec succeed. If no parent could be compared, unchecked gives the reason.
func (s *Set) Failed() (harm []Violation, unchecked string) {
	if !s.listed {
		return nil, notListed
	}
	unchecked = fmt.Sprintf("the controller gave no %d objects with the same spec the same phase or conditions", minPeers)
	for _, g := range s.peerGroups() {
		if g.usual == "" {
			continue
		}
		unchecked = ""
		for _, o := range g.all {
			if o.annotated != nil && satisfies(o.status(), g.usual) {
				harm = append(harm, o.doubt("%s had failed, and recovered only after an annotation", o.Object))
			}
			if !g.isPassedBy(o) && (!o.hasFailed() || satisfies(o.status(), g.usual)) {
				continue
			}
			text := fmt.Sprintf("%s ends with %q, while others with its spec end with %q", o.Object, o.status(), g.usual)
			why := cmp.Or(s.excuse(g, o), s.whyUnsettled(o, s.end))
			switch {
			case why != "":
			case !g.isPassedBy(o):
				why = "not both an older and a younger one do"
			case o.annotated == nil:
				why = "it got no annotation to make the controller retry"
			default:
				harm = append(harm, o.violation(o.progress, "%s; an annotation %s later changed nothing\n"+
					"if that failure is intended, accept it with --known", text, formatDuration(o.annotated.At-o.progress)))
				continue
			}
			harm = append(harm, o.doubt("%s, but %s", text, why))
		}
	}
	return harm, unchecked
}
