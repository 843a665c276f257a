package page

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

// namedRuns is the most runs that the card of a problem names; see [rank.Names].
const namedRuns = 7

// selectRuns returns at most limit runs to show on a page. It prefers the first runs of each problem, so that even a rare problem links to
// its runs. The others follow by their priority.
func selectRuns(runs []*run, problems []*rank.Problem[*run], limit int) []*run {
	if len(runs) <= limit {
		return runs
	}
	var selected []*run
	for i := range namedRuns {
		for _, p := range problems {
			// A run without a command is one that a Collector has kept only for counting.
			if i < len(p.Runs) && (i == 0 || p.Runs[i].Again != "") {
				selected = append(selected, p.Runs[i])
			}
		}
	}
	sorted := slices.SortedStableFunc(slices.Values(runs), func(a, b *run) int { return a.priority() - b.priority() })
	return distinct(append(selected, sorted[:limit]...))[:limit]
}

// The priorities of runs for a page, the highest first.
const (
	newFailure = iota
	knownOrUnjudged
	withRecord
	withoutRecord
	priorities
)

func (r *run) priority() int {
	switch {
	case r.Outcome == record.Failed && !r.isKnown():
		return newFailure
	case needsAttention(r.Outcome):
		return knownOrUnjudged
	case r.Record != nil:
		return withRecord
	}
	return withoutRecord
}

// Collector collects the runs for a page. It keeps a run whole only if the page may show it. Of the other runs it keeps only what the page
// needs to count them, which is a few hundred bytes each. The zero value is empty.
type Collector struct {
	Runs []report.Run

	counts [priorities]int
	// failures has the failed verdicts of the first run with each combination of a manager and problems.
	failures map[string][]record.Verdict
	kinds    map[string]failureKind
}

// failureKind counts the failures that differ only in their details, and has the worst of them.
type failureKind struct {
	count int
	worst record.Verdict
}

// Add adds a run.
func (c *Collector) Add(r report.Run) {
	if r.Inevitable != nil { // a shrunk copy takes no run's place
		c.Runs = append(c.Runs, r)
		return
	}
	if c.failures == nil {
		c.failures, c.kinds = map[string][]record.Verdict{}, map[string]failureKind{}
	}
	added := &run{Run: &r}
	own := added.priority()
	ahead := 0
	for _, n := range c.counts[:own+1] {
		ahead += n
	}
	c.counts[own]++

	failed := added.failures()
	problems := r.Manager + "\n" + rank.Signature(failed)
	if _, isSeen := c.failures[problems]; !isSeen {
		c.failures[problems] = failed
	}
	if mayBeNamed := c.countFailures(r.Manager, failed); ahead >= MaxRuns && !mayBeNamed {
		r = report.Run{
			Scenario: r.Scenario, Engine: r.Engine, Manager: r.Manager, Seed: r.Seed, Outcome: r.Outcome, Started: r.Started,
			Verdicts: c.failures[problems],
		}
	}
	c.Runs = append(c.Runs, r)
}

// countFailures counts the failures of a run. It reports whether a problem's card may name the run, because one of the failures is among
// the first of its kind, or the worst so far.
func (c *Collector) countFailures(manager string, failed []record.Verdict) (mayBeNamed bool) {
	for _, v := range failed {
		key := manager + "\n" + rank.Signature([]record.Verdict{v})
		kind := c.kinds[key]
		kind.count++
		isWorst := v.LastedMs > kind.worst.LastedMs || v.LastedMs == kind.worst.LastedMs && v.Excess > kind.worst.Excess
		if isWorst {
			kind.worst = v
		}
		c.kinds[key] = kind
		mayBeNamed = mayBeNamed || isWorst || kind.count <= namedRuns
	}
	return mayBeNamed
}

// omittedNote says which runs the page leaves out; it is empty if it leaves out none.
func omittedNote(runs []*run, shown int) string {
	if len(runs) == shown {
		return ""
	}
	notable := len(slices.DeleteFunc(slices.Clone(runs), func(r *run) bool { return !needsAttention(r.Outcome) }))
	text := fmt.Sprintf("This page shows %d of the %d runs: ", shown, len(runs))
	if notable > shown {
		return text + fmt.Sprintf("some of the %d that failed or were not judged, beginning with the first runs of each problem.", notable)
	}
	return text + fmt.Sprintf("every run that failed or was not judged (%d), and %d of the others.", notable, shown-notable)
}
