package check

import (
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Margin is how close a run came to a bound.
type Margin struct {
	// Bound is the name of the bound, such as "calm" for the steady-state limit or "recovery, T" for the default failover bound.
	Bound string `json:"bound"`
	// Used is the largest fraction of the bound that the manager used. A value above 1 means that it exceeded the bound.
	Used float64 `json:"used"`
}

// Margins returns how close the first manager of a run came to each bound that the run exercised, sorted by name. It helps to find bounds
// so generous that a faulty manager could meet them.
func Margins(r *record.Record) []Margin {
	used := map[string]float64{}
	note := func(bound string, part float64) { used[bound] = max(used[bound], part) }
	m := newManagers(r)[0]
	for _, one := range r.AllRecoveries("") {
		took := one.Lasting()
		if one.Late && took < 0 {
			took = one.Waited
		}
		isMeasured := took >= 0 && !one.NoUpdates && !one.Tolerated
		if isMeasured && one.IsFeasible() {
			note("recovery, "+one.Bound, float64(took)/float64(one.Limit))
		}
	}
	if keys := judgeOwnKeys(m.derived()); keys.checked {
		note("own keys", keys.closest.ratio())
	}
	if r.ManagerClose >= 0 && !r.Scenario.IgnoresClose {
		note("Close", float64(m.closeTime())/float64(m.Bounds().Close()))
	}
	for _, t := range m.tenures {
		t.margins(note)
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

// margins calls note with the fraction of the staleness limit that the view used, separately for the steady-state limit and for raised
// limits. It also notes the fraction of the startup bound.
func (t *tenure) margins(note func(bound string, part float64)) {
	for _, slowed := range []bool{false, true} {
		var f limitCheck
		for _, wait := range t.segmentsByUpdate() {
			f.add(t, wait, func(at time.Duration) (record.Limit, bool) {
				l, ok := t.checkedLimit(at)
				return l, ok && l.Max > t.Bounds().SteadyStateLimit() == slowed
			})
		}
		if f.checked {
			note(map[bool]string{false: "calm", true: "calm under a fault that slows"}[slowed], f.closest.ratio())
		}
	}
	for _, l := range t.limits {
		if l.Start && !t.viewFailed {
			note("start", float64(l.To-t.From)/float64(t.StartBound(t.cluster)))
		}
	}
}
