package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/report/chart"
	"github.com/stormwatch/stormwatch/harness/soak"
)

func newMerge(c Catalogue) *cobra.Command {
	var plot string
	var flags summaryFlags
	cmd := &cobra.Command{
		Use:   "merge DIR...",
		Short: "Combine the results of a soak, or of its shards, into one summary",
		Long: "Summarize the results of a soak, or of its shards: the failures with their causes and the commands that reproduce " +
			"them, how long recoveries took, and how close the runs came to each limit.\n\n" +
			knownHelp +
			"Exit status: 0 if no failure is new; 1 if one is; 2 on a usage error; 3 if more runs were not judged than --unjudged " +
			"allows, or the results cannot be read.",
		Example: "  merge night\n" +
			"  merge night --plot night.svg\n" +
			"  merge shard-0 shard-1 --known known-failures.txt",
		Args: atLeastOneArgument("the directories of a soak, or of its shards"),
		RunE: func(cmd *cobra.Command, dirs []string) (err error) {
			if !cmd.Flags().Changed("known") {
				announceIgnoredFile(cmd, "merge takes known failures only from --known")
			}
			if err := flags.readKnown(cmd, c); err != nil {
				return err
			}
			summary, notes, err := soak.Merge(dirs...)
			if err != nil {
				return wrapSoakError(err)
			}
			for _, note := range notes {
				fmt.Fprintln(cmd.ErrOrStderr(), note)
			}
			files := newOutputs(cmd)
			for _, dir := range dirs {
				files.inputs = append(files.inputs, soak.Files(dir)...)
			}
			defer files.close(&err)
			plotOut, err := files.openPlot(plot)
			if err != nil {
				return err
			}
			to, out, err := files.openJSON(cmd, flags.json)
			if err != nil {
				return err
			}
			outcomeErr := flags.report(cmd, summary, to, out)
			drawing := func(to io.Writer, format string) error { return chart.Soak(to, format, summary) }
			return errors.Join(outcomeErr, plotOut.draw(drawing))
		},
	}
	f := cmd.Flags()
	flags.add(f)
	f.StringVar(&plot, "plot", "", "plot the recovery times, bounds and failures to this `file`; "+plotFormatsHelp())
	return cmd
}
