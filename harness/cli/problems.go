package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/rank"
	"github.com/stormwatch/stormwatch/harness/internal/shown"
	"github.com/stormwatch/stormwatch/harness/record"
)

// problem is one bug of the client: the failed verdicts with one diagnosis or, if none fits, with one cause.
type problem struct {
	verdict record.Verdict // the worst
	again   string         // the command that repeats it
	runs    []*harness.Result
}

// problemsOf returns the problems of the failed runs that are not known, the worst first.
func problemsOf(results []*harness.Result, known failures) (all []*problem) {
	type cause struct{ diagnosis, check, rule, trigger, error string }
	byCause := map[cause]*problem{}
	for _, r := range results {
		for _, v := range r.Failed() {
			if r.Outcome != record.Failed || known.lists(r.Scenario, v) {
				continue
			}
			c := cause{diagnosis: v.Diagnosis}
			if v.Diagnosis == "" {
				c = cause{check: v.Oracle, rule: v.Rule, trigger: v.Trigger}
			}
			if v.Diagnosis+v.Rule == "" {
				c.error = rank.Happened(v.Evidence)
			}
			p := byCause[c]
			if p == nil {
				p = &problem{verdict: v, again: r.Again}
				byCause[c], all = p, append(all, p)
			}
			if worse(v, p.verdict) < 0 {
				p.verdict, p.again = v, r.Again
			}
			p.runs = append(p.runs, r)
		}
	}
	slices.SortStableFunc(all, func(a, b *problem) int { return worse(a.verdict, b.verdict) })
	return all
}

// worse orders failures by their check, and then by how far they exceeded its limit.
func worse(a, b record.Verdict) int {
	return cmp.Or(rank.Gravity(a)-rank.Gravity(b), cmp.Compare(b.Excess, a.Excess))
}

// printProblems names each problem once, with its fix. A problem without a diagnosis gets the evidence instead.
func printProblems(out io.Writer, problems []*problem, verbose bool) {
	if len(problems) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s has %s:\n", problems[0].runs[0].Manager, shown.Plural(len(problems), "problem", "problems"))
	for i, p := range problems {
		v, seen := p.verdict, "Seen in: "+p.scenarios()
		text := fmt.Sprintf("%s failed, and no known bug fits\n%s\n%s", v.Oracle, v.Evidence, seen)
		if d, ok := diagnosis.Find(v.Diagnosis); ok {
			text = fmt.Sprintf("%s\n%s\n%s\nFix: %s", d, v.Symptom, seen, d.Advice())
		} else if verbose { // the evidence follows
			text = fmt.Sprintf("%s failed, and no known bug fits\n%s", v.Oracle, seen)
		}
		fmt.Fprintf(out, "\n%d. %s\n", i+1, strings.ReplaceAll(text, "\n", "\n   "))
	}
	if !verbose {
		fmt.Fprintf(out, "\nDetails: add --verbose, or --report page.html. Again: %s\n", problems[0].again)
	}
}

// scenarios lists the problem's runs, each name once.
func (p *problem) scenarios() string {
	var names []string
	for _, r := range p.runs {
		name := r.Scenario
		if r.Engine != p.runs[0].Engine {
			name += " on " + r.Engine
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	const most = 6
	if len(names) > most+1 {
		names = append(names[:most], fmt.Sprintf("and %d more", len(names)-most))
	}
	return strings.Join(names, ", ")
}
