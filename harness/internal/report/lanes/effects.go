package lanes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/report"
)

const effectHeight = 18

// effects describes a program as its users saw it: whether it answered its probes, and when it did the leader's work.
type effects struct {
	probes   []report.Probes
	outages  []span
	lines    []report.Work // the periods in which it printed lines that match --works
	unlocked []span        // the periods in which a check found it working without the lock
}

func (cl *clusterLanes) effectsOf(manager report.Other) effects {
	e := effects{probes: manager.Probes}
	for _, o := range manager.Outages {
		e.outages = append(e.outages, span{o.From, o.To})
	}
	e.lines = slices.DeleteFunc(slices.Clone(manager.Work), func(w report.Work) bool { return w.Line == "" })
	for _, w := range cl.violations {
		if len(manager.Work) > 0 && w.Lock != "" && slices.Equal(w.Managers, []int{max(manager.Number, 1)}) {
			e.unlocked = append(e.unlocked, w.span)
		}
	}
	return e
}

// hasProbes reports whether any probes were recorded for a manager.
func hasProbes(m report.Other) bool { return len(m.Probes) > 0 }

func hasWorkLines(m report.Other) bool {
	return slices.ContainsFunc(m.Work, func(w report.Work) bool { return w.Line != "" })
}

// effects draws the lanes for a program's probes and for its lines of work. Every band has an outline, so even one of zero width is
// visible.
func (c *canvas) effects(e effects) {
	if len(e.probes) > 0 {
		y := c.lane(effectHeight)
		c.name("name", y+effectHeight/2+baseline, "probes")
		for _, o := range e.outages {
			c.band("outage", o.from, o.to, y, effectHeight, "more probes failed than allowed for "+shortTime(o.length()))
		}
		for _, p := range e.probes {
			if p.Error == "" {
				c.band("answered", p.From, p.To, y+effectHeight-6, 4, plural(p.Count, "probe")+" succeeded")
			} else {
				c.band("unanswered", p.From, p.To, y+2, effectHeight-9, plural(p.Count, "probe")+" failed: "+p.Error)
			}
		}
	}
	if len(e.lines) == 0 {
		return
	}
	y := c.lane(effectHeight)
	text := y + effectHeight/2 + baseline
	c.name("name", text, "work lines")
	for _, w := range e.lines {
		c.band("working", w.From, w.To, y+1, effectHeight-2, "it printed “"+w.Line+"”")
		if to := e.heldUntil(span{w.From, w.To}); to > w.From {
			c.label("on says", w.From, to, text, "“"+w.Line+"”", "")
		}
	}
	for _, u := range e.unlocked {
		c.hatched("wrongly", "wrong", u.from, u.to, y+1, effectHeight-2, "it worked without the lock for "+shortTime(u.length()))
		c.label("on wrongly", u.from, u.to, text, "without the lock", shortTime(u.length()))
	}
}

// heldUntil returns the time at which the program begins to work without the lock, or the end of s if that is earlier.
func (e effects) heldUntil(s span) float64 {
	for _, u := range e.unlocked {
		if u.to >= s.from {
			return min(s.to, u.from)
		}
	}
	return s.to
}

// describe returns sentences that describe the lanes of probes and work, for [Words]. Each begins with the label of.
func (e effects) describe(of string) (list []string) {
	if failed, all := e.failures(); all > 0 {
		text := fmt.Sprintf("%s: %d of %s failed", of, failed, plural(all, "probe"))
		for _, o := range e.outages {
			text += ", more than allowed " + spanText(o)
		}
		list = append(list, text+".")
	}
	if n := len(e.lines); n > 0 {
		parts := []string{"printed work, such as “" + e.lines[0].Line + "”, " + spanText(span{e.lines[0].From, e.lines[n-1].To})}
		for _, u := range e.unlocked {
			parts = append(parts, "without the lock "+spanText(u))
		}
		list = append(list, of+": "+strings.Join(parts, "; ")+".")
	}
	return list
}

// failures counts the probes that failed, and all probes.
func (e effects) failures() (failed, all int) {
	for _, p := range e.probes {
		if all += p.Count; p.Error != "" {
			failed += p.Count
		}
	}
	return failed, all
}

// outageSummary describes the longest outage of any program. It returns "" if there was none.
func (s scene) outageSummary() (text string) {
	longest := -1.0
	for _, m := range s.managers() {
		for _, o := range m.effects.outages {
			i := slices.IndexFunc(m.effects.probes, func(p report.Probes) bool { return p.Error != "" && p.To > o.from })
			if i >= 0 && o.length() > longest {
				longest = o.length()
				text = fmt.Sprintf("For %s requests to the program kept failing, although etcd could be read: “%s”.", longTime(longest),
					m.effects.probes[i].Error)
			}
		}
	}
	return text
}

// unlockedSummary describes the longest work without the lock. It returns "" if there was none.
func (s scene) unlockedSummary() (text string) {
	longest := -1.0
	for _, m := range s.managers() {
		for _, u := range m.effects.unlocked {
			if u.length() <= longest {
				continue
			}
			longest = u.length()
			text = m.name + " acted as the leader without holding the lock"
			if longest >= 100 {
				text = "for " + longTime(longest) + " " + text
			}
			if i := slices.IndexFunc(m.effects.lines, func(w report.Work) bool { return w.To >= u.from && w.From <= u.to }); i >= 0 {
				text += ", and printed lines such as “" + m.effects.lines[i].Line + "”"
			}
			text = capitalize(text) + "."
		}
	}
	return text
}

// probeSummary returns a phrase on how many probes failed, for a run that passed. It returns "" if there were no probes.
func (s scene) probeSummary() string {
	var failed, all int
	seen := map[int]bool{}
	for _, m := range s.managers() {
		if f, n := m.effects.failures(); n > 0 && !seen[m.number] {
			failed, all, seen[m.number] = failed+f, all+n, true
		}
	}
	switch {
	case all == 0:
		return ""
	case failed == 0:
		return "the program answered every probe."
	}
	return fmt.Sprintf("%d of %s failed, which is within the limit.", failed, plural(all, "probe"))
}

// managers returns the lanes of all managers in all clusters.
func (s scene) managers() (all []managerLanes) {
	for _, cl := range s.clusters {
		all = append(all, cl.managers...)
	}
	return all
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
