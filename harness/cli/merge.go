package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/report/chart"
	"github.com/stormwatch/stormwatch/harness/soak"
)

func newMerge() *cobra.Command {
	var known, results, plot string
	var markdown bool
	var unjudged percentage
	cmd := &cobra.Command{
		Use:   "merge DIR...",
		Short: "Combine the results of a soak, or of its shards, into one summary",
		Long: "Summarize the results in the directories, which must belong to the same soak: how many schedules ran and how fast;\n" +
			"the failures, grouped by check and kind of cause, each with its diagnoses, its first seed and a command to reproduce\n" +
			"it; how long recoveries took; and how close the runs came to each bound.\n" +
			"A --known file has one line per known failure group: its key, as the summary prints it. Comments start with #.\n" +
			"Exit status: 0 if no run failed or, with --known, no failure group is new; 1 otherwise; 2 on a usage error; 3 if\n" +
			"more runs were not judged than --unjudged allows, or the results cannot be read.",
		Example: "  merge soak-reference\n  merge shard-0 shard-1 --known known-failures.txt --json summary.json\n" +
			"  merge night --plot night.svg",
		Args: atLeastOneArgument("the directories of a soak, or of its shards"),
		RunE: func(cmd *cobra.Command, dirs []string) (err error) {
			keys, err := readKnownLines(known)
			if err != nil {
				return err
			}
			summary, notes, err := soak.Merge(dirs...)
			if err != nil {
				return wrapSoakError(err)
			}
			for _, note := range notes {
				fmt.Fprintln(cmd.ErrOrStderr(), note)
			}
			failed := summary.Outcomes.Failed > 0
			if known != "" {
				summary.Compare(keys)
				failed = len(summary.New()) > 0
			}
			files := outputs{inputs: []string{known}}
			for _, dir := range dirs {
				files.inputs = append(files.inputs, soak.Files(dir)...)
			}
			defer files.close(&err)
			plotOut, err := files.openPlot(plot)
			if err != nil {
				return err
			}
			to, out, err := files.openJSON(cmd, results)
			if err != nil {
				return err
			}
			if markdown {
				summary.Markdown(out)
			} else {
				summary.Print(out)
				appendJobSummary(cmd, summary.Markdown)
			}
			drawing := func(to io.Writer, format string) error { return chart.Soak(to, format, summary) }
			return errors.Join(to.writeIndented(summary), plotOut.draw(drawing), soakOutcomeError(summary, failed, unjudged))
		},
	}
	f := cmd.Flags()
	f.StringVar(&known, "known", "", "a `file` of known failures; only new failures then cause exit status 1")
	unjudged.add(f)
	f.StringVar(&results, "json", "",
		"write the summary to this `file` as one JSON object; - means stdout, and moves the text to stderr")
	f.StringVar(&plot, "plot", "", "plot the recovery times, bounds and failures to this `file`; "+plotFormatsHelp())
	f.BoolVar(&markdown, "markdown", false, "print the summary as Markdown")
	return cmd
}
