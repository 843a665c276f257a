package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Probes summarizes Count runs of a program's --probe command that all succeeded or all failed. Error is the error of the first one, or
// empty if they succeeded.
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

// Work is a period in which a program acted as the holder of its lock. Line is the first line of its output that matched --works. If Line
// is empty, the evidence is that the --leads command succeeded.
type Work struct {
	From float64 `json:"from_ms"`
	To   float64 `json:"to_ms"`
	Line string  `json:"line,omitempty"`
}

const (
	// maxSeries limits how many [Probes] entries, and how many [Work] entries, are saved for one manager.
	maxSeries = 500
	// seriesPause is the longest gap between two events that are still merged into one series.
	seriesPause = time.Second
)

// series is a group of consecutive probes, or of signs of work, that is saved as one entry. Either all of its events have a text, such as
// an error, or none has. text is the first event's text.
type series struct {
	from, to time.Duration
	count    int
	text     string
}

// condense merges events into at most maxSeries series, ordered by start time. Events with a text are never merged with events without one.
// If exclusive is set, an event of the other kind also ends a series, as a failed probe ends a series of successes. If that leaves too many
// series, condense merges across such events, and across ever longer gaps.
func condense(events []series, exclusive bool) []series {
	slices.SortStableFunc(events, func(a, b series) int { return cmp.Compare(a.from, b.from) })
	all := joinSeries(events, seriesPause, exclusive)
	for pause := seriesPause; len(all) > maxSeries; pause *= 2 {
		all = joinSeries(all, pause, false)
	}
	return all
}

func joinSeries(events []series, pause time.Duration, exclusive bool) (all []series) {
	latest := map[bool]int{} // the index of the latest series, keyed by whether it has a text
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
