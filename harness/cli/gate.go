package cli

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/gate"
	"github.com/stormwatch/stormwatch/internal/format"
)

// gateSummary collects the summary of a command with --against, which serves as a CI gate that fails only on new problems. [Execute] prints
// the summary, because whether the gate passed follows from the final exit status.
type gateSummary struct {
	baseline string   // a description of the baseline; empty without --against
	notes    []string // caveats about the comparison
	counts   string
	// startsOnce is set if the candidate has StartsOnce. No run then judges the manager's Close, and the summary points that out.
	startsOnce bool
	details    func(markdown io.Writer) // the rest of the job summary; nil if the runs have not begun
}

var gateOutcomes = map[int]string{exitPassed: "passed", exitFailed: "FAILED", exitUsage: "could not run", exitNotJudged: "is undecided"}

// describeBaseline returns a phrase that names the baseline. id is the hash of its commit, or the absolute path of its binary.
func describeBaseline(id string) string {
	if filepath.IsAbs(id) {
		return "the program " + id
	}
	return fmt.Sprintf("commit %.*s", gate.ShortHash, id)
}

// printVerdict prints whether the gate passed, as the last line of the output. It also writes the GitHub job summary, with that line as its
// heading.
func (g *gateSummary) printVerdict(cmd *cobra.Command, code int) {
	verdict := fmt.Sprintf("The gate %s against %s%s.", gateOutcomes[code], g.baseline, g.counts)
	if code == exitNotJudged && cmd.Context().Err() != nil {
		verdict += " It was interrupted."
	}
	if code == exitPassed && g.startsOnce {
		verdict += " Close was not judged, since the candidate has StartsOnce."
	}
	summary := func(markdown io.Writer) {
		fmt.Fprintf(markdown, "## %s\n\n", format.EscapeInline(verdict))
		for _, note := range g.notes {
			fmt.Fprintf(markdown, "Note: %s\n\n", format.EscapeInline(note))
		}
		if g.details != nil {
			g.details(markdown)
		}
	}

	out := cmd.OutOrStdout()
	if name, _ := cmd.Flags().GetString("json"); name == "-" {
		out = cmd.ErrOrStderr()
	}
	if printsMarkdown, _ := cmd.Flags().GetBool("markdown"); printsMarkdown {
		summary(out)
	} else {
		appendJobSummary(cmd, summary)
	}
	if _, err := fmt.Fprintf(out, "\n%s\n", verdict); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), verdict)
	}
}
