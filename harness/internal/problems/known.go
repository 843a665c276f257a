package problems

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/known"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
)

// KnownProblems returns a line for each known problem of some scenarios.
func KnownProblems(results []*harness.Result) (lines []string) {
	for _, p := range All(results) {
		if p.IsKnown() {
			lines = append(lines, fmt.Sprintf("known: %s (%s)", rank.FullName(p.Verdict), Scenarios(p.Runs)))
		}
	}
	return lines
}

// PrintKnownLines prints the lines that would accept the new failures of some scenarios, if there are any. where says where they belong.
func PrintKnownLines(out io.Writer, results []*harness.Result, where string) {
	var all []known.Failure
	for _, r := range results {
		for _, v := range failures(r) {
			all = append(all, known.Failure{Verdict: v, Scenario: r.Scenario})
		}
	}

	entries := known.Propose(all)
	if len(entries) == 0 {
		return
	}

	fmt.Fprintln(out)
	if names := known.Elsewhere(all); len(names) > 0 {
		fmt.Fprintf(out, "Already known in another scenario: %s\n", strings.Join(names, ", "))
	}
	if slices.ContainsFunc(entries, known.Entry.IsOfScenario) {
		fmt.Fprintln(out, "A line that names a scenario hides less, but a soak ignores it.")
	}
	fmt.Fprintf(out, "To accept the new failures, add these lines to %s:\n", where)
	for _, e := range entries {
		fmt.Fprintf(out, "  %s\n", e)
	}
}
