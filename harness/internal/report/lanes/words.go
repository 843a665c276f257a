package lanes

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness/report"
)

// Words describes a run's picture in sentences, lane by lane, as a text alternative for readers who cannot see it.
func Words(run report.Run) []string {
	var list []string
	for _, cl := range sceneOf(run).clusters {
		for _, m := range cl.members {
			var parts []string
			for _, p := range m.roles {
				parts = append(parts, p.text+" "+spanText(p.span))
			}
			for _, h := range m.faults {
				parts = append(parts, h.fault+" "+spanText(h.span))
			}
			list = append(list, fmt.Sprintf("%s/%s: %s.", cl.name, m.name, cmp.Or(strings.Join(parts, "; "), "no fault")))
		}
		for _, t := range cl.locks {
			list = append(list, t.describe(cl.name)...)
		}
		for _, m := range cl.managers {
			list = append(list, m.describe(cl.name)...)
		}
	}
	return list
}

// describe lists the owners of a lock, its keys, and when it was claimed wrongly.
func (l lockLane) describe(cluster string) []string {
	var parts []string
	for _, row := range l.rows {
		for _, c := range row.claims {
			parts = append(parts, "owned by "+row.name+" "+spanText(c.span))
		}
		for _, k := range row.keys {
			parts = append(parts, "the key "+k.key+" existed "+spanText(k.span))
		}
	}
	for _, w := range l.violations {
		parts = append(parts, w.What+" "+spanText(w.span))
	}
	return []string{fmt.Sprintf("%s, %s: %s.", cluster, l.name, strings.Join(parts, "; "))}
}

// describe returns sentences that describe a manager's lanes in a cluster.
func (m managerLanes) describe(cluster string) (list []string) {
	of := cluster
	if m.number > 0 {
		of += ", " + m.name
	}
	for _, h := range m.faults {
		list = append(list, fmt.Sprintf("%s: the manager was %s %s.", of, h.word, spanText(h.span)))
	}
	list = append(list, m.effects.describe(of)...)
	if len(m.keys) > 0 {
		var parts []string
		for _, k := range m.keys {
			parts = append(parts, k.text+" "+spanText(k.span))
		}
		list = append(list, fmt.Sprintf("%s, own keys: %s.", of, strings.Join(parts, "; ")))
	}
	list = append(list, m.requests.describe(of)...)
	for _, w := range m.watches {
		var parts []string
		for _, s := range w.watches {
			part := "on " + s.member + " " + spanText(s.span)
			if s.why != "" {
				part += " (" + s.why + ")"
			}
			parts = append(parts, part)
		}
		list = append(list, fmt.Sprintf("%s, watch of %s: %s.", of, w.key, strings.Join(parts, "; ")))
	}
	if len(m.curve) > 0 {
		text := fmt.Sprintf("%s: the view was at most %s old", of, shortTime(peak(m.settled())))
		for _, o := range m.tooStale {
			text += ", staler than allowed " + spanText(o)
		}
		list = append(list, text+".")
	}
	return list
}
