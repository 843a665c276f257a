package disruption

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
)

// Members summarizes which members were disrupted, and for how long at most. A member is "silent" while it does not answer reads, and
// "behind" while it answers reads but sends watch events late or never. Outages of the whole cluster are listed separately. Periods no
// longer than the request timeout are left out.
//
// extent classifies the result as [rule.NoMember], [rule.SomeMembers], [rule.EachMember] or [rule.AllAtOnce].
func (t Times) Members() (extent, text string) {
	var all []string
	unreadable, disrupted := Union(t.Outages), 0
	reads := byMember(t.observed.Reads)
	for _, m := range slices.Sorted(maps.Keys(reads)) {
		silent, behind := t.disruptionsOf(m, reads[m])
		was := append(describeSpans(m+" was silent", silent), describeSpans(m+" was behind", behind)...)
		if len(was) > 0 {
			disrupted++
		}
		all = append(all, was...)
	}
	all = append(all, describeSpans("no member answered", t.unexplained(unreadable, nil))...)
	switch summary := strings.Join(all, ", "); {
	case summary == "":
		return rule.NoMember, fmt.Sprintf("no member was silent or behind for more than %v", t.observed.Timing.RequestTimeout)
	case disrupted == 0:
		return rule.AllAtOnce, summary
	case disrupted == len(reads):
		return rule.EachMember, "each member was in trouble: " + summary
	default:
		return rule.SomeMembers, summary
	}
}

// MemberDisruptions returns the periods in which an individual member did not answer reads, or sent watch events late or never. The Why of
// each span is the member's name.
func (t Times) MemberDisruptions() (all []Span) {
	reads := byMember(t.observed.Reads)
	for _, m := range slices.Sorted(maps.Keys(reads)) {
		for _, s := range slices.Concat(t.disruptionsOf(m, reads[m])) {
			all = append(all, Span{From: s.From, To: s.To, Why: m})
		}
	}
	return all
}

// disruptionsOf returns the periods in which a member did not answer reads (silent), and those in which it answered reads but sent watch
// events late or never (behind). It omits periods that an outage of the whole cluster explains.
func (t Times) disruptionsOf(member string, reads []Answer) (silent, behind []Span) {
	seen := t.observed
	// A member that the control client stopped reading from may have left the cluster, so ignore the time after that.
	seen.End = min(seen.End, reads[len(reads)-1].Sent+seen.reopenDelay())
	silent, _ = seen.Gaps(reads, "")
	behind, _ = seen.Gaps(seen.expectedUpdates(reads, byMember(seen.Updates)[member]), "")
	return t.unexplained(silent, Union(t.Outages)), t.unexplained(behind, Union(t.Outages, silent))
}

// reopenDelay returns how long the control client may need to reopen its watch on a member after a failed read. That allows for a second
// read to time out before the watch is opened.
func (o Observations) reopenDelay() time.Duration { return 4 * o.Timing.RequestTimeout }

// expectedUpdates returns the watch events that a member should have sent to the control client: those that it sent, plus an unanswered
// entry for each update that only other members sent. It omits updates from the periods in which the watch on this member may have been
// closed, because a reopened watch does not fetch the events that it missed.
func (o Observations) expectedUpdates(reads, sent []Answer) []Answer {
	var closed []Span
	// answered is when the member's last successful read was sent. broken is true until the first success, and after each failure.
	answered, broken := time.Duration(-1), true
	for _, r := range reads {
		if broken || r.Answered < 0 {
			closed = append(closed, Span{From: answered, To: r.Sent + o.reopenDelay()})
		}
		if broken = r.Answered < 0; !broken {
			answered = r.Sent
		}
	}
	mayMiss, by := Union(closed), map[time.Duration]bool{}
	for _, a := range sent {
		by[a.Sent] = true
	}
	all := slices.Clone(sent)
	for _, u := range o.Updates {
		if !by[u.Sent] && u.Sent <= answered && !mayMiss.Contains(u.Sent) {
			by[u.Sent] = true
			all = append(all, Answer{Member: u.Member, Sent: u.Sent, Answered: -1})
		}
	}
	slices.SortStableFunc(all, func(a, b Answer) int { return cmp.Compare(a.Sent, b.Sent) })
	return all
}

// unexplained returns the spans in all that have a part longer than the request timeout outside the explained periods.
func (t Times) unexplained(all []Span, explained Spans) []Span {
	return slices.DeleteFunc(slices.Clone(all), func(s Span) bool {
		return !slices.ContainsFunc(explained.Without(s), func(left Span) bool { return left.Length() > t.observed.Timing.RequestTimeout })
	})
}

// describeSpans returns a phrase such as "m1 was silent 3 times, for up to 5s", or nil if there are no spans.
func describeSpans(what string, when []Span) []string {
	if len(when) == 0 {
		return nil
	}
	most := slices.MaxFunc(when, func(a, b Span) int { return cmp.Compare(a.Length(), b.Length()) }).Length().Round(time.Second)
	if len(when) == 1 {
		return []string{fmt.Sprintf("%s for %v", what, most)}
	}
	return []string{fmt.Sprintf("%s %d times, for up to %v", what, len(when), most)}
}
