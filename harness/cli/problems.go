package cli

import (
	"fmt"
	"io"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/internal/batch"
)

// problem is one bug of the client.
type problem = problems.Problem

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

// problems returns the problems to list.
func (p printer) problems(results []*harness.Result) []*problem {
	if p.external {
		return nil
	}
	return problems.Of(results)
}

// counts returns the last line of the output, with the number of runs for each outcome and the number of problems.
func (p printer) counts(results []*harness.Result) string {
	if p.external {
		return batch.Counts(results)
	}
	return batch.Counts(results) + rank.Count(problems.All(results))
}
