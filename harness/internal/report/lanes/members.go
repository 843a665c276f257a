package lanes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/report"
)

const (
	memberHeight   = 22
	roleHeight     = 14 // the upper part of a member's lane, which shows its role
	watchBarHeight = 4  // the lower part, which shows when a manager had a watch on the member
)

// span is a period of time.
type span struct{ from, to float64 }

func (s span) length() float64 { return s.to - s.from }

// overlap returns the intersection of two spans. Its length is negative if they are disjoint.
func (s span) overlap(other span) span { return span{max(s.from, other.from), min(s.to, other.to)} }

// segment is a labelled period on a lane, such as a member's role or a manager's health report.
type segment struct {
	span
	class string // its CSS class
	text  string // its label; short is used where this does not fit
	short string
}

// splitSegments splits time at the given edges, and calls of to describe each piece. It merges adjacent pieces that have the same text, and
// drops pieces whose text is empty.
func splitSegments(edges []float64, of func(span) segment) (list []segment) {
	slices.Sort(edges)
	edges = slices.Compact(edges)
	for i := 1; i < len(edges); i++ {
		piece := of(span{edges[i-1], edges[i]})
		if n := len(list); n > 0 && list[n-1].text == piece.text && list[n-1].to == piece.from {
			list[n-1].to = piece.to
		} else if piece.text != "" {
			list = append(list, piece)
		}
	}
	return list
}

// The roles of a member, which are also CSS classes. A stale leader still believes that it leads, although the majority does not follow it.
const (
	roleLeader      = "leads"
	roleStaleLeader = "believes"
	roleFollower    = "follows"
	roleDown        = "down"
)

// faultSpan is a period in which a member or a manager has a fault.
type faultSpan struct {
	span
	fault   string // the fault's text, such as HangDisk(alpha/m1)
	word    string // the member's state, in a word: "hung"
	pattern string // the name of the fill pattern that it is drawn with
	manager int    // the number of the only manager that it affects; zero if it affects all
}

// newFaultSpan returns the span of a fault. If the run has several managers and the fault affects only one, the span's word names that
// manager, as in "unreachable for manager 2".
func newFaultSpan(r *report.Record, f report.Fault, several bool, end float64) faultSpan {
	h := faultSpan{span: span{f.From, endOr(f.To, end)}, fault: f.Text, word: f.Word, pattern: patternOf(f.Word), manager: f.Manager}
	if several && f.Manager > 0 {
		h.word += " for " + managerName(r, f.Manager)
	}
	return h
}

// member draws the lane of a member: its role, the faults on it, and where the manager's watches were.
func (c *canvas) member(m memberLane) {
	y := c.lane(memberHeight + (max(1, len(m.watches))-1)*(watchBarHeight+1))
	c.name("name", y+roleHeight/2+baseline+1, m.name)
	for _, r := range m.roles {
		tip := m.name + " " + r.text
		if r.class == roleStaleLeader {
			c.hatched("role "+r.class, "stale", r.from, r.to, y, roleHeight, tip)
		} else {
			c.band("role "+r.class, r.from, r.to, y, roleHeight, tip)
		}
	}
	for i, watches := range m.watches {
		of := "the manager"
		if len(m.watches) > 1 {
			of = fmt.Sprint("manager ", i+1)
		}
		for _, s := range watches {
			c.band("sits", s.from, s.to, y+memberHeight-watchBarHeight+i*(watchBarHeight+1), watchBarHeight, of+" has a watch on "+m.name)
		}
	}
	for _, h := range m.faults {
		c.hatched("hurt "+h.pattern, h.pattern, h.from, h.to, y-1, memberHeight+2, h.fault+": "+m.name+" is "+h.word)
	}
	for _, piece := range m.labels() {
		c.label("on "+piece.class, piece.from, piece.to, y+roleHeight/2+baseline+1, piece.text, piece.short)
	}
}

// labels returns the texts on a member's lane. A new text starts wherever the role changes, or a fault begins or ends.
func (m memberLane) labels() []segment {
	edges := make([]float64, 0, 2*len(m.roles)+2*len(m.faults))
	for _, r := range m.roles {
		edges = append(edges, r.from, r.to)
	}
	for _, h := range m.faults {
		edges = append(edges, h.from, h.to)
	}
	return splitSegments(edges, m.segmentAt)
}

// segmentAt returns the label for a period in which a member's role and faults do not change. A healthy follower gets an empty label.
func (m memberLane) segmentAt(during span) segment {
	p := segment{span: during}
	var words []string
	for _, h := range m.faults {
		if h.overlap(during).length() > 0 && !slices.Contains(words, h.word) {
			words = append(words, h.word)
		}
	}
	p.class, p.short = "hurting", strings.Join(words, ", ")
	for _, r := range m.roles {
		if r.overlap(during).length() <= 0 {
			continue
		}
		switch {
		case r.class == roleFollower && len(words) == 0:
		case r.class == roleFollower || (r.class == roleDown && len(words) > 0):
		default:
			p.class = r.class
			words = append(words, r.text)
			if p.short == "" {
				p.short = r.short
			}
		}
	}
	p.text = strings.Join(words, ", ")
	return p
}
