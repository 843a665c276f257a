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
	priority := func(r report.Run) int {
		switch {
		case r.Outcome == record.Failed && !isKnown(r):
			return 0
		case needsAttention(r):
			return 1
		case r.Record != nil:
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(runs), func(a, b report.Run) int { return priority(a) - priority(b) })[:limit]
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
	problems := rank.Count(rank.Problems(withoutShrunk(runs), failures))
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
