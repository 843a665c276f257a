package page

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/format"
)

// causeGroup is a section of the table for runs with the same cause. Happened is its heading.
type causeGroup struct {
	Count, Happened string
	Rows            []row
}

// row is a run's row in the table.
type row struct {
	ID, Scenario, Manager, Engine, Workload string
	Faults                                  string
	Seed                                    uint64
	Runs                                    int
	Verdict, Class, Mark, Failed            string
	Recovery, Bound                         string
	RecoveryKey, BoundKey                   float64
}

// outcomes lists the outcomes of runs, the most important first, each with the symbol that marks it in the table.
var outcomes = []struct {
	outcome record.Outcome
	mark    string
}{{record.Failed, "✗"}, {record.NotJudged, "?"}, {record.Passed, "✓"}, {record.Skipped, "–"}}

// table makes the rows of runs that are grouped by their causes. faults is [Options.Faults].
func table(groups [][]report.Run, faults func(report.Run) string) []causeGroup {
	list := make([]causeGroup, len(groups))
	n := 0
	for i, runs := range groups {
		list[i].Count, list[i].Happened = format.Plural(len(runs), "run", "runs"), heading(runs[0])
		for _, r := range runs {
			one := row{
				ID: id(n), Scenario: r.Scenario, Manager: r.Manager, Engine: r.Engine, Workload: r.Workload, Seed: r.Seed,
				Verdict: outcomeText(r), Class: strings.ReplaceAll(string(r.Outcome), " ", "-"),
				Failed: strings.Join(failedChecks(r), ", "), Runs: r.Runs,
			}
			for _, o := range outcomes {
				if o.outcome == r.Outcome {
					one.Mark = o.mark
				}
			}
			if isKnown(r) {
				one.Class = "known"
			}
			if r.Inevitable != nil {
				one.Failed += " (shrunk)"
			}
			if faults != nil {
				one.Faults = faults(r)
			}
			one.setRecovery(r)
			list[i].Rows = append(list[i].Rows, one)
			n++
		}
	}
	return list
}

// filledColumns returns the set of the columns that the table shows. It leaves out those that are empty in every row.
func filledColumns(groups []causeGroup) map[string]bool {
	filled := map[string]bool{"Scenario": true, "Verdict": true, "Seed": true}
	for _, g := range groups {
		for _, r := range g.Rows {
			cells := []string{r.Manager, r.Engine, r.Workload, r.Recovery, r.Bound, r.Failed}
			for i, column := range []string{"Manager", "Engine", "Workload", "Recovery", "Bound", "Failed"} {
				if cells[i] != "" {
					filled[column] = true
				}
			}
		}
	}
	return filled
}

// heading returns the heading for a group of runs with the same cause, given its first run.
func heading(r report.Run) string {
	i := rank.FirstFailure(r.Verdicts)
	if i < 0 {
		return strings.TrimSuffix(rank.OutcomeText(r.Outcome)+": "+rank.Headline(r.Cause), ": ")
	}

	v := r.Verdicts[i]
	text := rank.CheckName(v) + ": " + rank.Headline(v.Evidence)
	if v.Diagnosis != "" {
		text = rank.Describe(v).Title
	}
	if v.Known {
		return rank.Status(v) + ": " + text
	}
	return text
}

// setRecovery fills in a row's longest recovery and its bound, with their sort keys. A run without a measured recovery sorts before all
// others. A run that never recovered sorts last, and shows how long the harness waited, as in ">30s".
func (rw *row) setRecovery(r report.Run) {
	if rw.RecoveryKey, rw.BoundKey = -1, -1; r.Bound <= 0 {
		return
	}
	rw.Bound, rw.BoundKey = format.Seconds(r.Bound), r.Bound
	if rw.Recovery, rw.RecoveryKey = format.Seconds(r.Recovery), r.Recovery; r.Recovery < 0 {
		rw.Recovery, rw.RecoveryKey = ">"+format.Seconds(max(r.Waited, r.Bound)), 1e15
	}
}

// failedChecks are the names of the checks that failed, each once.
func failedChecks(r report.Run) (list []string) {
	for _, v := range r.Verdicts {
		if v.Outcome == record.Failed && !slices.Contains(list, rank.CheckName(v)) {
			list = append(list, rank.CheckName(v))
		}
	}
	return list
}

// id returns the HTML id of the run with index i.
func id(i int) string { return fmt.Sprintf("run-%d", i+1) }
