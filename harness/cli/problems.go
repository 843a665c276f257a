package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/problems"
	"github.com/stormwatch/stormwatch/harness/record"
)

// problem is one bug of the client.
type problem = problems.Problem

// problemsOf returns the problems of the failed runs that are not known, the worst first.
func problemsOf(results []*harness.Result, known knownFailures) []*problem {
	return rank.Problems(results, func(r *harness.Result) []record.Verdict {
		if r.Outcome != record.Failed || r.Known {
			return nil
		}
		return slices.DeleteFunc(r.Failed(), func(v record.Verdict) bool { return known.lists(r.Scenario, v) })
	})
}

// printProblems prints the problems, and how to get their details.
func (p printer) printProblems(out io.Writer, list []*problem) {
	p.problemPrinter().Print(out, list)

	if len(list) == 0 || p.verbose {
		return
	}

	page := "--report page.html"
	if p.reported {
		page = "open the report"
	}
	fmt.Fprintf(out, "\nDetails: add --verbose, or %s. Again: %s\n", page, problems.Command(list[0]))
}

func (p printer) problemPrinter() problems.Printer {
	return problems.Printer{Verbose: p.verbose, Program: p.program, HAProxy: p.haproxy, Controller: p.controller}
}
