package problems

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/known"
	"github.com/stormwatch/stormwatch/harness/record"
)

// PrintKnownLines prints the lines that would accept the new failures of some scenarios, if there are any. where says where they belong.
func PrintKnownLines(out io.Writer, results []*harness.Result, where string) {
	var failures []known.Failure
	for _, r := range results {
		if r.Outcome != record.Failed {
			continue
		}
		for _, v := range r.Failed() {
			v.Known = v.Known || r.Known
			failures = append(failures, known.Failure{Verdict: v, Scenario: r.Scenario})
		}
	}

	entries := known.Propose(failures)
	if len(entries) == 0 {
		return
	}

	fmt.Fprintln(out)
	if names := known.Elsewhere(failures); len(names) > 0 {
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
