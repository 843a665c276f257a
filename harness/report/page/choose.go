package page

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/rank"
	"github.com/stormwatch/stormwatch/harness/internal/shown"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page/lanes"
)

// choose returns up to most runs for a page. It prefers runs that failed or were not judged, then runs that have a record.
func choose(runs []report.Run, most int) []report.Run {
	if len(runs) <= most {
		return runs
	}
	worth := func(r report.Run) int {
		switch {
		case telling(r):
			return 0
		case r.Record != nil:
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(runs), func(a, b report.Run) int { return worth(a) - worth(b) })[:most]
}

// telling reports whether a run needs attention: it failed, or could not be judged.
func telling(r report.Run) bool { return r.Outcome == record.Failed || r.Outcome == record.NotJudged }

// causes groups runs by what happened in them, the worst first.
func causes(runs []report.Run) [][]report.Run {
	return rank.ByCause(runs, func(r report.Run) rank.Run { return rank.Run{Outcome: r.Outcome, Cause: r.Cause, Verdicts: r.Verdicts} })
}

// summary counts the runs by their outcomes. For a single run it says what happened.
func summary(runs []report.Run) string {
	if len(runs) == 1 {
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
	return fmt.Sprintf("%s: %s.", shown.Plural(len(runs), "run", "runs"), strings.Join(parts, ", "))
}

// comment returns the leading comment of a schedule.
func comment(schedule string) (text string) {
	for line := range strings.Lines(schedule) {
		if !strings.HasPrefix(line, "#") {
			break
		}
		text += strings.TrimPrefix(line, "#")
	}
	return strings.Join(strings.Fields(text), " ")
}

// left says which runs the page leaves out; it is empty if it leaves out none.
func left(runs, kept []report.Run) string {
	if len(runs) == len(kept) {
		return ""
	}
	all := 0
	for _, r := range runs {
		if telling(r) {
			all++
		}
	}
	if all > len(kept) {
		return fmt.Sprintf("This page shows %d of the %d runs: the first of the %d that failed or were not judged.", len(kept), len(runs),
			all)
	}
	return fmt.Sprintf("This page shows %d of the %d runs: every run that failed or was not judged (%d), and %d of the others.",
		len(kept), len(runs), all, len(kept)-all)
}

// choice is a filter of the table: the values from which the reader chooses.
type choice struct {
	Name, Label string
	Values      []string
}

func choices(runs []report.Run) []choice {
	list := []choice{
		{Name: "scenario", Label: "Scenario"},
		{Name: "manager", Label: "Manager"},
		{Name: "engine", Label: "Engine"},
		{Name: "verdict", Label: "Verdict"},
	}
	for _, r := range runs {
		for i, value := range []string{r.Scenario, r.Manager, r.Engine, rank.OutcomeText(r.Outcome)} {
			list[i].Values = append(list[i].Values, value)
		}
	}
	for i := range list {
		slices.Sort(list[i].Values)
		list[i].Values = slices.Compact(list[i].Values)
	}
	return list
}
