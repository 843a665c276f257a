package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Probes are Count probes of a program that all succeeded, or all failed. Error says why the first of them failed.
type Probes struct {
	From  float64 `json:"from_ms"`
	To    float64 `json:"to_ms"`
	Count int     `json:"count"`
	Error string  `json:"error,omitempty"`
}

// Outage is a period in which more probes failed than allowed.
type Outage struct {
	From float64 `json:"from_ms"`
	To   float64 `json:"to_ms"`
}

// Work is a period in which a program acted as the holder of its lock. Line is the first line of work that it printed. Empty: the command
// that says whether it leads succeeded.
type Work struct {
	From float64 `json:"from_ms"`
	To   float64 `json:"to_ms"`
	Line string  `json:"line,omitempty"`
}

const (
	// maxSeries limits a manager's entries of probes, and those of its work.
	maxSeries = 500
	// seriesPause is the longest pause within a series.
	seriesPause = time.Second
)

// series is a number of events that either all have a text, or all have none. text is that of the first.
type series struct {
	from, to time.Duration
	count    int
	text     string
}

// condense returns events as at most maxSeries series, in the order of their starts. If exclusive is set, an event of the other kind ends
// a series. Only if there would be too many does it join series across such events and longer pauses.
func condense(events []series, exclusive bool) []series {
	slices.SortStableFunc(events, func(a, b series) int { return cmp.Compare(a.from, b.from) })
	all := joinSeries(events, seriesPause, exclusive)
	for pause := seriesPause; len(all) > maxSeries; pause *= 2 {
		all = joinSeries(all, pause, false)
	}
	return all
}

func joinSeries(events []series, pause time.Duration, exclusive bool) (all []series) {
	latest := map[bool]int{} // the index of the latest series with a text, and without one
	for _, e := range events {
		i, ok := latest[e.text != ""]
		if !ok || e.from-all[i].to > pause || exclusive && i < len(all)-1 {
			latest[e.text != ""], all = len(all), append(all, e)
			continue
		}
		all[i].to, all[i].count = max(all[i].to, e.to), all[i].count+e.count
	}
	return all
}

func probes(r *record.Record) (out []Probes) {
	var events []series
	for _, p := range r.Probes {
		events = append(events, series{p.From, p.To, 1, p.Error})
	}
	for _, s := range condense(events, true) {
		out = append(out, Probes{format.Ms(s.from), format.Ms(s.to), s.count, s.text})
	}
	return out
}

func work(r *record.Record) (out []Work) {
	var events []series
	for _, w := range r.Work {
		events = append(events, series{w.From, w.To, 1, w.Line})
	}
	for _, s := range condense(events, false) {
		out = append(out, Work{format.Ms(s.from), format.Ms(s.to), s.text})
	}
	return out
}
