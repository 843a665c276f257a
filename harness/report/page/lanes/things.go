package lanes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/report"
)

// thingLane is the lane of something that one manager at a time can own. It has a row for each manager that claimed it, and one for the
// keys of clients that only waited.
type thingLane struct {
	name  string
	rows  []thingRow
	wrong []wrongly
}

// thingRow is what one manager claimed, and the keys that its claims rested on.
type thingRow struct {
	manager int // its number, or unclaimed
	who     string
	claims  []held
	keys    []held
}

// unclaimed replaces the manager's number for keys that no claim used.
const unclaimed = -1

// held is a period in which a manager claimed a thing with a key, or in which a key existed in the cluster.
type held struct {
	span
	key, lease string
}

// on reports whether w is drawn on a row: the row of a manager that claimed the thing wrongly, or every row if it had no owner.
func (w wrongly) on(row thingRow) bool {
	return row.manager != unclaimed && (len(w.Managers) == 0 || slices.Contains(w.Managers, max(row.manager, 1)))
}

// thingsOf builds the lanes of what can be owned in a cluster.
func (cl *clusterLanes) thingsOf(r *report.Record, managers []report.Other, end float64) (things []thingLane) {
	find := func(name string) *thingLane {
		i := slices.IndexFunc(things, func(t thingLane) bool { return t.name == name })
		if i < 0 {
			i = len(things)
			things = append(things, thingLane{name: name})
		}
		return &things[i]
	}
	for _, manager := range managers {
		for _, c := range manager.Claims {
			if c.Cluster == cl.name {
				row := find(c.Thing).row(manager.Number)
				row.who = called(r, manager.Number)
				row.claims = append(row.claims, held{span{c.From, ended(c.To, end)}, c.Key, c.Lease})
			}
		}
	}
	for _, h := range r.Holdings {
		if h.Cluster == cl.name {
			find(h.Thing).hold(held{span{h.From, ended(h.To, end)}, h.Key, h.Lease})
		}
	}
	for _, w := range cl.wrong {
		if w.Thing != "" {
			thing := find(w.Thing)
			thing.wrong = append(thing.wrong, w)
		}
	}
	slices.SortStableFunc(things, func(a, b thingLane) int { return strings.Compare(a.name, b.name) })
	return things
}

// called names a manager by its number, which is zero if there is only one.
func called(r *report.Record, number int) string {
	word := "manager"
	if r.Replicas {
		word = "replica"
	} else if len(r.Work) > 0 { // as in the evidence
		word = "instance"
	}
	if number == 0 {
		return "the " + word
	}
	return fmt.Sprint(word, " ", number)
}

// row is the row of a manager, or of unclaimed keys.
func (t *thingLane) row(manager int) *thingRow {
	i := slices.IndexFunc(t.rows, func(r thingRow) bool { return r.manager == manager })
	if i < 0 {
		i = len(t.rows)
		t.rows = append(t.rows, thingRow{manager: manager})
	}
	return &t.rows[i]
}

// hold adds a key to the row of the manager that claimed the thing by it, or to the row of unclaimed keys.
func (t *thingLane) hold(key held) {
	manager := unclaimed
	for _, row := range t.rows {
		if slices.ContainsFunc(row.claims, func(c held) bool { return c.key == key.key && c.lease == key.lease }) {
			manager = row.manager
		}
	}
	row := t.row(manager)
	row.keys = append(row.keys, key)
}
