package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// allowedWatches returns how many watches of a key the manager may have open at once. That is the number that it declares, or the most that
// it or another contender for its lock had before the first fault, whichever is larger.
func (t *tenure) allowedWatches(key string) int {
	from, before := t.From, t.To
	if len(t.faults) > 0 {
		before = min(before, t.faults[0].From)
	}
	if before < from {
		from = 0
	}
	most := max(1, t.Streams, t.maxOpen(key, span{From: from, To: before}))
	for _, rival := range t.contenders() {
		most = max(most, rival.maxOpen(key, span{To: min(rival.Disturbed(), rival.To)}))
	}
	return most
}

// maxOpen returns the largest number of watches of a key that were open at once during the span.
func (t *tenure) maxOpen(key string, within span) (most int) {
	open := 0
	for _, o := range t.openDeltas(key, within, func(record.Watch) bool { return true }) {
		open += o.delta
		most = max(most, open)
	}
	return most
}

// checkWatchGrowth returns a violation if the number of watches on a key kept growing while the cluster was healthy. It divides each
// healthy period into thirds, and reports growth if each third had more watches open than the one before.
func (t *tenure) checkWatchGrowth(key string) []violation {
	for _, calm := range disruption.Union(t.faults, t.startingOrRecovering).Without(t.span) {
		third := (calm.To - calm.From) / 3
		if third <= t.Bounds().Attach() {
			continue
		}
		second, last := calm.From+third, calm.To-third
		open := func(from, to time.Duration) int { return t.maxOpen(key, span{From: from, To: to}) }
		a, b, c := open(calm.From, second), open(second, last), open(last, calm.To)
		if a < b && b < c {
			topic := record.Topic{Key: key, Cluster: t.cluster}
			return []violation{{rule: rule.GrowingWatches, cluster: t.cluster, at: calm.To, topic: topic, text: fmt.Sprintf(
				"more and more watches of %s were open while nothing was wrong: up to %d from %s on, %d from %s on, and %d from %s to %s",
				format.Value(key), a, record.Stamp(calm.From), b, record.Stamp(second), c, record.Stamp(last), record.Stamp(calm.To))}}
		}
	}
	return nil
}

// An openDelta is a change in the number of open watches: +1 or -1 at the given time.
type openDelta struct {
	at    time.Duration
	delta int
}

// openDeltas returns the changes in the number of open watches on a key during the span, in chronological order. It includes only the
// watches for which counts returns true. A watch is treated as closed while a fault cuts its member off, because the member would not learn
// that the manager has closed it.
func (t *tenure) openDeltas(key string, within span, counts func(record.Watch) bool) (changes []openDelta) {
	for _, w := range t.watchesByKey()[key] {
		if !counts(w) {
			continue
		}
		open := span{From: max(w.Opened, within.From), To: min(t.Ended(w.Closed), within.To)}
		for _, s := range t.times.CutOff(w.Member).Without(open) {
			changes = append(changes, openDelta{s.From, 1}, openDelta{s.To, -1})
		}
	}
	// If one watch is closed and another opened at the same instant, they were not open together.
	slices.SortFunc(changes, func(a, b openDelta) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.delta, b.delta)) })
	return changes
}

// tooManyWatches returns a violation for each period longer than [bound.Bounds.Attach] in which a key had more watches than allowed, and
// for each key whose number of watches kept growing. The time in which the manager is starting or recovering does not count, because it may
// be moving its watches then.
func (t *tenure) tooManyWatches() (wrong []violation) {
	for _, key := range t.watchedKeys() {
		wrong = append(wrong, t.checkWatchGrowth(key)...)
		most, open, since := t.allowedWatches(key), 0, time.Duration(0)
		for _, change := range t.openDeltas(key, t.span, t.watchInUse) {
			before := open
			open += change.delta
			switch {
			case before <= most && open > most:
				since = change.at
			case before > most && open <= most:
				wrong = append(wrong, t.checkExtraWatches(key, most, span{From: since, To: change.at})...)
			}
		}
	}
	return wrong
}

// watchInUse reports whether a watch received something and stayed open. If the manager cancels a watch while disconnected, clientv3 may
// still create it, and close it at the first event.
func (t *tenure) watchInUse(w record.Watch) bool {
	closed := t.Ended(w.Closed)
	return w.Last > w.Opened && (closed >= t.To || closed-w.Last > t.Timing.Heartbeat/2)
}

// watchedKeys returns the keys that the manager watched in the cluster, in sorted order.
func (t *tenure) watchedKeys() []string { return slices.Sorted(maps.Keys(t.watchesByKey())) }

// groupWatches computes t.watchesByKey.
func (t *tenure) groupWatches() map[string][]record.Watch {
	byKey := map[string][]record.Watch{}
	for _, w := range t.Watches {
		if w.Cluster == t.cluster {
			byKey[w.Key] = append(byKey[w.Key], w)
		}
	}
	return byKey
}

// checkExtraWatches returns a violation if the span s, in which a key had more than most watches, lasted longer than [bound.Bounds.Attach]
// outside of startup and recovery.
func (t *tenure) checkExtraWatches(key string, most int, s span) []violation {
	limit := t.Bounds().Attach()
	for _, left := range t.startingOrRecovering.Without(s) {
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
		open := format.Plural(len(where), "watch", "watches")
		if len(where) > listed {
			where = append(where[:listed], "…")
		}
		text := fmt.Sprintf("%s of %s were open at once from %s to %s, although %d would do: %s", open,
			format.Value(key), record.Stamp(left.From), record.Stamp(left.To), most, strings.Join(where, ", "))
		topic := record.Topic{Key: key, Cluster: t.cluster}
		return []violation{{rule: rule.ExtraWatches, cluster: t.cluster, at: at, excess: left.To - left.From, topic: topic, text: text}}
	}
	return nil
}

// watchNeeds keeps the run going while a manager has more watches than before the first fault, to give it time to close them. It also waits
// if the number of watches was already growing before that fault. The fault may have closed those watches, so checkWatchGrowth needs
// another healthy period to detect the leak.
func (m *manager) watchNeeds(w Wait) (needs []Need) {
	if w.Stage != StageEnd {
		return nil
	}
	// Ignore the user's limit here. It is about staleness, and may be as long as an hour.
	b := disruption.WithoutUserLimit(m.Timing)
	for _, t := range m.openTenures("") {
		calm := min(t.recoveryDeadline(w), w.From+b.FailoverBound(1)+b.Overtime()) + b.SteadyStateLimit()
		start := t.ManagerStart
		routine := min(t.Disturbed()-1, t.End)
		if t.watchesIncrease(routine, t.End) {
			needs = append(needs, Need{What: "extra watches to be closed", Until: calm + b.Attach()})
		}
		if third := (routine - start) / 3; t.watchesIncrease(start+third, start+2*third, start+3*third) {
			needs = append(needs, Need{What: "the number of watches to level off", Until: calm + 3*b.Attach()})
		}
	}
	return needs
}

// watchesIncrease reports whether some key was watched at the first of the given times, and had more watches open at each later time than
// at the one before.
func (t *tenure) watchesIncrease(instants ...time.Duration) bool {
	var before map[string]int
	for _, at := range instants {
		open := map[string]int{}
		for _, w := range t.WatchesAt(t.cluster, at) {
			open[w.Key]++
		}
		if before != nil {
			maps.DeleteFunc(open, func(key string, n int) bool { return before[key] == 0 || n <= before[key] })
		}
		before = open
	}
	return len(before) > 0
}
