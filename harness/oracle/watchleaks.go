package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/internal/shown"
	"github.com/stormwatch/stormwatch/harness/internal/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// usual is how many watches of a key the manager may have open at once: as many as it declares, or as it had before the first fault, which
// may have begun an earlier tenure.
func (t *tenure) usual(key string) int {
	from, before := t.From, t.To
	if len(t.own) > 0 {
		before = min(before, t.own[0].From)
	}
	if before < from {
		from = 0
	}
	most := max(1, t.Streams, t.mostOpen(key, span{From: from, To: before}))
	for _, rival := range t.rivals() {
		most = max(most, rival.mostOpen(key, span{To: min(rival.Disturbed(), rival.To)}))
	}
	return most
}

// mostOpen is how many watches of a key were open at once within a period.
func (t *tenure) mostOpen(key string, within span) (most int) {
	open := 0
	for _, o := range t.countOpen(key, within, func(record.Watch) bool { return true }) {
		open += o.change
		most = max(most, open)
	}
	return most
}

// growing returns a violation if the number of watches on a key kept growing while nothing was wrong: each third of a calm period had more
// than the one before.
func (t *tenure) growing(key string) []violation {
	for _, calm := range trouble.Union(t.own, t.excused).Without(t.span) {
		third := (calm.To - calm.From) / 3
		if third <= t.Bounds().Attach() {
			continue
		}
		second, last := calm.From+third, calm.To-third
		open := func(from, to time.Duration) int { return t.mostOpen(key, span{From: from, To: to}) }
		a, b, c := open(calm.From, second), open(second, last), open(last, calm.To)
		if a < b && b < c {
			return []violation{{rule: rule.GrowingWatches, cluster: t.cluster, at: calm.To, text: fmt.Sprintf(
				"more and more watches of %s were open while nothing was wrong: up to %d from %s on, %d from %s on, and %d from %s to %s",
				shown.Value(key), a, record.Stamp(calm.From), b, record.Stamp(second), c, record.Stamp(last), record.Stamp(calm.To))}}
		}
	}
	return nil
}

// opening is an instant at which the number of open watches changes.
type opening struct {
	at     time.Duration
	change int
}

// countOpen returns the changes in the number of open watches on a key within a period, in order, for the watches that counts accepts. A
// watch does not count while its member may not learn that the manager has closed it.
func (t *tenure) countOpen(key string, within span, counts func(record.Watch) bool) (changes []opening) {
	for _, w := range t.Watches {
		if w.Cluster != t.cluster || w.Key != key || !counts(w) {
			continue
		}
		open := span{From: max(w.Opened, within.From), To: min(t.Ended(w.Closed), within.To)}
		for _, s := range t.was.CutOff(w.Member).Without(open) {
			changes = append(changes, opening{s.From, 1}, opening{s.To, -1})
		}
	}
	// If one watch is closed and another opened at the same instant, they were not open together.
	slices.SortFunc(changes, func(a, b opening) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.change, b.change)) })
	return changes
}

// tooManyWatches returns a violation for each key that had more watches than usual, without a break, for longer than a manager takes to
// attach to another member, or whose number of watches keeps growing. Time in which any staleness is allowed does not count, since the
// manager may be moving.
func (t *tenure) tooManyWatches() (wrong []violation) {
	for _, key := range t.watched() {
		wrong = append(wrong, t.growing(key)...)
		most, open, since := t.usual(key), 0, time.Duration(0)
		for _, change := range t.countOpen(key, t.span, t.wanted) {
			before := open
			open += change.change
			switch {
			case before <= most && open > most:
				since = change.at
			case before > most && open <= most:
				wrong = append(wrong, t.crowd(key, most, span{From: since, To: change.at})...)
			}
		}
	}
	return wrong
}

// wanted reports whether a watch received something and stayed open. If the manager cancels a watch while disconnected, clientv3 may still
// create it, and close it at the first event.
func (t *tenure) wanted(w record.Watch) bool {
	closed := t.Ended(w.Closed)
	return w.Last > w.Opened && (closed >= t.To || closed-w.Last > t.Timing.Heartbeat/2)
}

// watched are the keys of the manager's watches on the cluster.
func (t *tenure) watched() []string {
	keys := map[string]bool{}
	for _, w := range t.Watches {
		if w.Cluster == t.cluster {
			keys[w.Key] = true
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

// crowd judges a period in which a key had too many watches.
func (t *tenure) crowd(key string, most int, s span) []violation {
	limit := t.Bounds().Attach()
	for _, left := range t.excused.Without(s) {
		if left.To-left.From <= limit {
			continue
		}
		at := left.From + limit
		var where []string
		for _, w := range t.WatchesAt(t.cluster, at) {
			if w.Key == key {
				where = append(where, fmt.Sprintf("on %s/%s since %s", t.cluster, w.Member, record.Stamp(w.Opened)))
			}
		}
		const listed = 5
		open := shown.Plural(len(where), "watch", "watches")
		if len(where) > listed {
			where = append(where[:listed], "…")
		}
		return []violation{{rule: rule.ExtraWatches, cluster: t.cluster, at: at, off: left.To - left.From, text: fmt.Sprintf(
			"%s of %s were open at once from %s to %s, although %d would do: %s", open,
			shown.Value(key), record.Stamp(left.From), record.Stamp(left.To), most, strings.Join(where, ", "))}}
	}
	return nil
}
