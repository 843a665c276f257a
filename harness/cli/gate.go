package cli

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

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
	// candidateLines replaces counts if there are several candidates. It has a line with the counts of each.
	candidateLines string
	// startsOnce names the candidates that have StartsOnce. No run judges their Close, and the summary points that out.
	startsOnce []string
	details    []func(markdown io.Writer) // the rest of the job summary
}

// add adds the results of one candidate. counts is the text of [problems.GateCounts].
func (g *gateSummary) add(label candidateLabel, counts string, details func(markdown io.Writer)) {
	if label.inResults == "" {
		g.counts = counts
	} else {
		g.candidateLines += label.prefix() + strings.TrimLeft(counts, ".: ") + ".\n"
	}
	g.details = append(g.details, details)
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
	if code == exitPassed && len(g.startsOnce) > 0 {
		verdict += " Close was not judged for " + strings.Join(g.startsOnce, ", ") + ", because of StartsOnce."
	}
	summary := func(markdown io.Writer) {
		fmt.Fprintf(markdown, "## %s\n\n", format.EscapeInline(verdict))
		for _, note := range g.notes {
			fmt.Fprintf(markdown, "Note: %s\n\n", format.EscapeInline(note))
		}
		for _, details := range g.details {
			details(markdown)
			fmt.Fprintln(markdown)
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
	if _, err := fmt.Fprintf(out, "\n%s%s\n", g.candidateLines, verdict); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), verdict)
	}
}
