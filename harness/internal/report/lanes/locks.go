package lanes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/report"
)

// lockLane is the lane of a lock. It has a row for each manager that claimed it, and one for the keys of clients that only waited.
type lockLane struct {
	name       string
	rows       []lockRow
	violations []violation
}

// lockRow is one manager's row in a lock's lane: when the manager claimed the lock, and when the keys for those claims existed.
type lockRow struct {
	manager int // the manager's number, or the constant unclaimed
	name    string
	claims  []keySpan
	keys    []keySpan
}

// unclaimed is the manager number of the row for lock keys that no manager claimed, such as the keys of waiters.
const unclaimed = -1

// keySpan is a period in which a manager claimed a lock with a key, or in which a key existed in the cluster.
type keySpan struct {
	span
	key, lease string
}

// appliesTo reports whether v is drawn on a row. A wrongful claim is drawn on the rows of the managers at fault. A period in which the lock
// had no holder is drawn on every manager's row.
func (v violation) appliesTo(row lockRow) bool {
	return row.manager != unclaimed && (len(v.Managers) == 0 || slices.Contains(v.Managers, max(row.manager, 1)))
}

// locksOf builds the lanes of the locks in a cluster.
func (cl *clusterLanes) locksOf(r *report.Record, managers []report.Other, end float64) (locks []lockLane) {
	find := func(name string) *lockLane {
		i := slices.IndexFunc(locks, func(t lockLane) bool { return t.name == name })
		if i < 0 {
			i = len(locks)
			locks = append(locks, lockLane{name: name})
		}
		return &locks[i]
	}
	for _, manager := range managers {
		for _, c := range manager.Claims {
			if c.Cluster == cl.name {
				row := find(c.Lock).row(manager.Number)
				row.name = managerName(r, manager.Number)
				row.claims = append(row.claims, keySpan{span{c.From, endOr(c.To, end)}, c.Key, c.Lease})
			}
		}
	}
	for _, h := range r.Holdings {
		if h.Cluster == cl.name {
			find(h.Lock).addKey(keySpan{span{h.From, endOr(h.To, end)}, h.Key, h.Lease})
		}
	}
	for _, w := range cl.violations {
		if w.Lock != "" {
			lock := find(w.Lock)
			lock.violations = append(lock.violations, w)
		}
	}
	slices.SortStableFunc(locks, func(a, b lockLane) int { return strings.Compare(a.name, b.name) })
	return locks
}

// managerName names a manager by its number, which is zero if there is only one.
func managerName(r *report.Record, number int) string {
	word := "manager"
	if r.Replicas {
		word = "replica"
		// The verdicts call a program with --leads or --works an "instance", so use the same word.
	} else if len(r.Work) > 0 {
		word = "instance"
	}
	if number == 0 {
		return "the " + word
	}
	return fmt.Sprint(word, " ", number)
}

// row returns the row for a manager's number, or for unclaimed. It creates the row if necessary.
func (l *lockLane) row(manager int) *lockRow {
	i := slices.IndexFunc(l.rows, func(r lockRow) bool { return r.manager == manager })
	if i < 0 {
		i = len(l.rows)
		l.rows = append(l.rows, lockRow{manager: manager})
	}
	return &l.rows[i]
}

// addKey adds a key to the row of the manager that claimed the lock with it, or to the row of unclaimed keys.
func (l *lockLane) addKey(key keySpan) {
	manager := unclaimed
	for _, row := range l.rows {
		if slices.ContainsFunc(row.claims, func(c keySpan) bool { return c.key == key.key && c.lease == key.lease }) {
			manager = row.manager
		}
	}
	row := l.row(manager)
	row.keys = append(row.keys, key)
}
