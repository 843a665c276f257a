package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/format"
	"github.com/stormwatch/stormwatch/harness/internal/rank"
	"github.com/stormwatch/stormwatch/harness/record"
)

// problem is one bug of the client.
type problem = rank.Problem[*harness.Result]

// problemsOf returns the problems of the failed runs that are not known, the worst first.
func problemsOf(results []*harness.Result, known knownFailures) []*problem {
	return rank.Problems(results, func(r *harness.Result) []record.Verdict {
		if r.Outcome != record.Failed || r.Known {
			return nil
		}
		return slices.DeleteFunc(r.Failed(), func(v record.Verdict) bool { return known.lists(r.Scenario, v) })
	})
}

// printProblems names each problem once, with its fix. A problem without a diagnosis gets the evidence instead.
func printProblems(out io.Writer, problems []*problem, verbose bool) {
	if len(problems) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s has %s:\n", problems[0].Worst.Manager, format.Plural(len(problems), "problem", "problems"))
	for i, p := range problems {
		d := rank.Describe(p.Verdict)
		if verbose && p.Verdict.Diagnosis == "" { // the evidence follows
			d.Symptom = ""
		}
		fmt.Fprintf(out, "\n%d. %s\n", i+1, d.Text("   ", seenIn(p)))
	}
	if !verbose {
		fmt.Fprintf(out, "\nDetails: add --verbose, or --report page.html. Again: %s\n", problems[0].Worst.Again)
	}
}

// printProblemsMarkdown is like printProblems, for the summary of a job. Evidence and commands are blocks of code.
func printProblemsMarkdown(out io.Writer, problems []*problem) {
	for i, p := range problems {
		d := rank.Describe(p.Verdict)
		fmt.Fprintf(out, "### %d. %s\n\n", i+1, format.EscapeInline(d.Title))
		if p.Verdict.Diagnosis == "" {
			fmt.Fprintf(out, "%s\n\n", codeBlock(d.Symptom))
		} else {
			fmt.Fprintf(out, "Symptom: %s\n\n", format.EscapeInline(d.Symptom))
		}
		fmt.Fprintf(out, "%s\n\n", format.EscapeInline(seenIn(p)))
		if d.Fix != "" {
			fmt.Fprintf(out, "Fix: %s\n\n", format.EscapeInline(d.Fix))
		}
		fmt.Fprintf(out, "%s\n\n", codeBlock(p.Worst.Again))
	}
}

func codeBlock(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }

func seenIn(p *problem) string { return "Seen in: " + scenariosOf(p.Runs) }

// scenariosOf lists the scenarios of some runs, with the engine if it is not that of the first.
func scenariosOf(runs []*harness.Result) string {
	return rank.Names(runs, func(r *harness.Result) string {
		if r.Engine != runs[0].Engine {
			return r.Scenario + " on " + r.Engine
		}
		return r.Scenario
	})
}
