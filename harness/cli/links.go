package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// The lines that point to the manual. A command prints each at most once, after its results.
const (
	startLink   = "if your program does not start: docs/troubleshooting.md#my-program-does-not-start"
	skipLink    = "about skipped scenarios: docs/troubleshooting.md#a-scenario-was-skipped"
	verdictLink = "if a verdict looks wrong: docs/troubleshooting.md#i-think-that-the-verdict-is-wrong"
)

// printLinks prints a link to the troubleshooting guide for each kind of bad outcome among the results. program is set if the client is a
// separate process.
func printLinks(out io.Writer, program bool, results ...*harness.Result) {
	printIf := func(link string, applies func(*harness.Result) bool) {
		if slices.ContainsFunc(results, applies) {
			fmt.Fprintln(out, link)
		}
	}
	printIf(startLink, func(r *harness.Result) bool { return program && r.Usage })
	printIf(skipLink, func(r *harness.Result) bool { return r.Outcome == record.Skipped })
	printIf(verdictLink, func(r *harness.Result) bool { return r.Outcome == record.Failed && !r.Known })
}
