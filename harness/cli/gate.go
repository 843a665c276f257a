package cli

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/against"
	"github.com/stormwatch/stormwatch/internal/format"
)

// gate is what a command with --against has found. [Execute] prints its verdict, since only the exit status decides that.
type gate struct {
	baseline string   // in words; empty if the command has none
	notes    []string // what limits the comparison
	counts   string
	// startsOnce means that the candidate has StartsOnce, so that no run judges its Close.
	startsOnce bool
	details    func(markdown io.Writer) // the rest of the job summary; nil if the runs have not begun
}

var gateOutcomes = map[int]string{exitPassed: "passed", exitFailed: "FAILED", exitUsage: "could not run", exitNotJudged: "is undecided"}

// describeBaseline names an old build, given the hash of its commit or its absolute path.
func describeBaseline(id string) string {
	if filepath.IsAbs(id) {
		return "the program " + id
	}
	return fmt.Sprintf("commit %.*s", against.ShortHash, id)
}

// printVerdict prints the last line of the output, and the job summary, which begins with it.
func (g *gate) printVerdict(cmd *cobra.Command, code int) {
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
