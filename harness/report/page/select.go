package page

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/format"
)

// selectRuns returns at most limit runs to show on a page. It prefers new failures, then known failures and unjudged runs, and then runs
// that have a record.
func selectRuns(runs []report.Run, limit int) []report.Run {
	if len(runs) <= limit {
		return runs
	}
	sorted := pointersTo(runs)
	slices.SortStableFunc(sorted, func(a, b *report.Run) int { return priority(*a) - priority(*b) })
	selected := make([]report.Run, limit)
	for i := range selected {
		selected[i] = *sorted[i]
	}
	return selected
}

// The priorities of runs for a page, the highest first.
const (
	newFailure = iota
	knownOrUnjudged
	withRecord
	withoutRecord
	priorities
)

func priority(r report.Run) int {
	switch {
	case r.Outcome == record.Failed && !isKnown(r):
		return newFailure
	case needsAttention(r):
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
}

// Add adds a run.
func (c *Collector) Add(r report.Run) {
	own := priority(r)
	ahead := 0
	for _, n := range c.counts[:own+1] {
		ahead += n
	}
	c.counts[own]++

	failed := failures(r)
	problems := r.Manager + "\n" + rank.Signature(failed)
	first, isSeen := c.failures[problems]
	if !isSeen {
		if c.failures == nil {
			c.failures = map[string][]record.Verdict{}
		}
		c.failures[problems] = failed
	}

	switch {
	case ahead < DefaultMost:
	case !isSeen: // the list of problems may quote this run
		r.Record, r.Trials = nil, nil
	default:
		r = report.Run{
			Scenario: r.Scenario, Engine: r.Engine, Manager: r.Manager, Seed: r.Seed, Outcome: r.Outcome, Inevitable: r.Inevitable,
			Verdicts: first,
		}
	}
	c.Runs = append(c.Runs, r)
}

// needsAttention reports whether a run failed or could not be judged.
func needsAttention(r report.Run) bool {
	return r.Outcome == record.Failed || r.Outcome == record.NotJudged
}

func isKnown(r report.Run) bool { return r.Outcome == record.Failed && rank.IsKnown(r.Verdicts) }

// outcomeText returns a run's outcome, or the status of its failures if none is new.
func outcomeText(r report.Run) string {
	if isKnown(r) {
		return rank.RunStatus(r.Verdicts)
	}
	return rank.OutcomeText(r.Outcome)
}

// groupByCause groups runs by what happened in them, the worst first.
func groupByCause(runs []report.Run) [][]report.Run {
	return rank.ByCause(runs, func(r report.Run) rank.Run { return rank.Run{Outcome: r.Outcome, Cause: r.Cause, Verdicts: r.Verdicts} })
}

// summary returns the line below the page's heading. It counts the runs by outcome or, for a single run, describes what happened.
func summary(runs []report.Run) string {
	if len(runs) == 1 {
		if runs[0].Job && runs[0].Outcome == record.Failed {
			return "" // the list of problems already describes a job's failure
		}
		return lanes.Sentence(runs[0])
	}
	var parts []string
	counts := map[record.Outcome]int{}
	for _, r := range runs {
		counts[r.Outcome]++
	}
	for _, o := range outcomes {
		if n := counts[o.outcome]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, rank.OutcomeText(o.outcome)))
		}
	}
	if len(parts) == 0 {
		return "No runs."
	}
	problems := rank.Count(rankProblems(withoutShrunk(runs)))
	return fmt.Sprintf("%s: %s%s.", format.Plural(len(runs), "run", "runs"), strings.Join(parts, ", "), problems)
}

// leadingComment returns the leading comment of a schedule.
func leadingComment(schedule string) (text string) {
	for line := range strings.Lines(schedule) {
		if !strings.HasPrefix(line, "#") {
			break
		}
		text += strings.TrimPrefix(line, "#")
	}
	return strings.Join(strings.Fields(text), " ")
}

// omittedNote says which runs the page leaves out; it is empty if it leaves out none.
func omittedNote(runs, selected []report.Run) string {
	if len(runs) == len(selected) {
		return ""
	}
	all := 0
	for _, r := range runs {
		if needsAttention(r) {
			all++
		}
	}
	if all > len(selected) {
		return fmt.Sprintf("This page shows %d of the %d runs: the first of the %d that failed or were not judged.", len(selected),
			len(runs),
			all)
	}
	return fmt.Sprintf("This page shows %d of the %d runs: every run that failed or was not judged (%d), and %d of the others.",
		len(selected), len(runs), all, len(selected)-all)
}

// filter is a control above the table of runs, with the values that the reader can filter by.
type filter struct {
	Name, Label string
	Values      []string
}

func filters(runs []report.Run) []filter {
	list := []filter{
		{Name: "scenario", Label: "Scenario"},
		{Name: "manager", Label: "Manager"},
		{Name: "engine", Label: "Engine"},
		{Name: "verdict", Label: "Verdict"},
	}
	for _, r := range runs {
		for i, value := range []string{r.Scenario, r.Manager, r.Engine, outcomeText(r)} {
			list[i].Values = append(list[i].Values, value)
		}
	}
	for i := range list {
		slices.Sort(list[i].Values)
		list[i].Values = slices.Compact(list[i].Values)
	}
	return list
}
