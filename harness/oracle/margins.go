package oracle

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge/promise"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Margin is how close a run came to a bound.
type Margin struct {
	// Bound says which bound, such as "calm" or "recovery, T".
	Bound string `json:"bound"`
	// Used is the largest part of the bound that was used: 1 is the bound itself, and more than that fails.
	Used float64 `json:"used"`
}

// Margins returns how close the first manager of a run came to each bound that the run exercised, sorted by name. It helps to find bounds
// so generous that a faulty manager could meet them.
func Margins(r *record.Record) []Margin {
	used := map[string]float64{}
	note := func(bound string, part float64) { used[bound] = max(used[bound], part) }
	m := newManagers(r)[0]
	for _, one := range promise.Statistics(r) {
		took := one.Took
		if took < 0 { // it used the whole bound, and missedRecoveries notes how much more
			took = one.Allowed
		}
		note("recovery, "+one.Bound, float64(took)/float64(one.Allowed))
	}
	if keys := judgeOwnKeys(m); keys.checked {
		note("own keys", keys.closest.ratio())
	}
	if r.ManagerClose >= 0 && r.ManagerClosed >= 0 {
		note("Close", float64(r.ManagerClosed-r.ManagerClose)/float64(m.Bounds().Close()))
	}
	for _, t := range m.tenures {
		t.margins(note)
		t.missedRecoveries(note)
		for _, most := range t.busiestWindows() {
			when := " under a fault"
			if most.calm {
				when = " in calm"
			}
			if most.allowed > 0 {
				note(most.kind.name+when, most.ratio())
			}
		}
	}
	margins := make([]Margin, 0, len(used))
	for _, bound := range slices.Sorted(maps.Keys(used)) {
		margins = append(margins, Margin{bound, used[bound]})
	}
	return margins
}

// margins notes how stale the view was while a bound was in force, and how long the start took.
func (t *tenure) margins(note func(bound string, part float64)) {
	for _, slowed := range []bool{false, true} {
		var f limitCheck
		for _, wait := range t.waits() {
			f.add(t, wait, func(at time.Duration) (record.Limit, bool) {
				l, ok := t.checkedLimit(at)
				return l, ok && l.Max > t.Bounds().Usual() == slowed
			})
		}
		if f.checked {
			note(map[bool]string{false: "calm", true: "calm under a fault that slows"}[slowed], f.closest.ratio())
		}
	}
	for _, l := range t.limits {
		if l.Start && !t.unreadable {
			note("start", float64(l.To-t.From)/float64(t.StartBound(t.cluster)))
		}
	}
}

// missedRecoveries notes how far the view overran its time to recover. Unlike [record.Record.Recoveries], it covers overlapping faults.
func (t *tenure) missedRecoveries(note func(bound string, part float64)) {
	usual := t.Bounds().Usual()

	for _, p := range t.points() {
		if p.Staleness <= usual || t.unreadable {
			continue
		}

		committed := p.At - p.Staleness
		for _, l := range t.limits {
			end := min(p.At, l.To)
			if l.Any || end <= max(l.From, committed+l.Max) {
				continue
			}

			if allowed, ok := t.lastRecoveryPeriod(committed, end); ok {
				took := end - min(committed, allowed.From)
				note("recovery, "+t.boundName(allowed), float64(took)/float64(allowed.Length()))
			}
		}
	}
}

// lastRecoveryPeriod returns, of the periods allowed for a recovery that overlap (from, to), the one that ends last.
func (t *tenure) lastRecoveryPeriod(from, to time.Duration) (last trouble.Span, ok bool) {
	for _, s := range slices.Concat(t.times.Changed, t.times.Recovery) {
		if s.From < to && s.To > max(from, last.To) {
			last = s
		}
	}

	return last, last.Length() > 0
}

// boundName names the bound of a period allowed for a recovery, as [record.Recovered] does.
func (t *tenure) boundName(allowed trouble.Span) string {
	for _, f := range t.FaultsOn(t.cluster) {
		if f.From != allowed.From && f.To != allowed.From {
			continue
		}

		if allowed.Length() == f.Allowance.Recovery || allowed.Length() != t.Bounds().Regain(1) {
			return cmp.Or(f.Allowance.Name, "T")
		}
	}

	return "T"
}
