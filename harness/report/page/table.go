package page

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/format"
)

// table is the table of runs. Each row begins with the run's name and its verdict, and Columns are the further columns.
type table struct {
	Columns []column
	Groups  []causeGroup
}

// causeGroup is a section of the table for runs with the same cause. Happened is its heading.
type causeGroup struct {
	Happened string
	Rows     []row
}

// row is a run's row in the table. Problems has the numbers of its problems, separated by spaces.
type row struct {
	*run
	Name, Problems string
}

// column is a column of the table. A narrow window hides it if it IsMinor.
type column struct {
	Name    string
	IsMinor bool
	Text    func(*run) string
}

var columns = []column{
	{"Seed", false, seedText},
	{"Date", false, (*run).Date},
	{"Manager", false, func(r *run) string { return r.Manager }},
	{"Engine", true, func(r *run) string { return r.Engine }},
	{"Workload", true, func(r *run) string { return r.Workload }},
	{"Recovery", false, func(r *run) string { return format.Recovery(r.Recovery, r.Waited, r.Bound) }},
	{"Bound", true, func(r *run) string { return format.Recovery(r.Bound, 0, r.Bound) }},
	{"Failed", true, func(r *run) string { return strings.Join(rank.AppendChecks(nil, r.failures()), ", ") }},
}

func seedText(r *run) string {
	if r.Runs > 1 {
		return fmt.Sprintf("seed %d (%d runs)", r.Seed, r.Runs)
	}
	return fmt.Sprint("seed ", r.Seed)
}

// tableOf makes the table of runs that are grouped by their causes. faults is [Options.Faults].
func tableOf(groups [][]*run, problems []*rank.Problem[*run], faults func(report.Run) string) (t table) {
	for _, runs := range groups {
		group := causeGroup{Happened: heading(runs[0])}
		for _, r := range runs {
			one := row{run: r, Name: r.Scenario}
			if faults != nil {
				one.Name = faults(*r.Run)
			}
			for i, p := range problems {
				if slices.Contains(p.Runs, r) {
					one.Problems += fmt.Sprint(i+1, " ")
				}
			}
			group.Rows = append(group.Rows, one)
		}
		t.Groups = append(t.Groups, group)
	}
	t.Columns = usefulColumns(slices.Concat(groups...))
	return t
}

// usefulColumns leaves out the columns that are empty in every row, and a date that the page's header already has. Any other column with
// the same text in every row is minor.
func usefulColumns(runs []*run) (useful []column) {
	for _, c := range columns {
		varies := slices.ContainsFunc(runs, func(r *run) bool { return c.Text(r) != c.Text(runs[0]) })
		isFilled := slices.ContainsFunc(runs, func(r *run) bool { return strings.Trim(c.Text(r), "-") != "" })
		if varies || isFilled && c.Name != "Date" {
			c.IsMinor = c.IsMinor || !varies
			useful = append(useful, c)
		}
	}
	return useful
}

// Width returns the number of all columns.
func (t table) Width() int { return 2 + len(t.Columns) }

// Cell returns the text of a column in this row.
func (rw row) Cell(c column) string { return c.Text(rw.run) }

// heading returns the heading for a group of runs with the same cause, given its first run.
func heading(r *run) string {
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
