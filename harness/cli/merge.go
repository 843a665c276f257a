package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/report/chart"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
)

// mergeFlags are the flags of merge.
type mergeFlags struct {
	summaryFlags
	saveFlags saveFlags
	plot      string
}

func newMerge(c Catalogue) *cobra.Command {
	var flags mergeFlags
	cmd := &cobra.Command{
		Use:   "merge DIR...",
		Short: "Combine the results of a soak, or of its shards, into one summary",
		Long: "Summarize the results of a soak, or of its shards: each problem with its evidence and the command that repeats " +
			"it, the new ones first.\n\n" +
			knownHelp +
			"Exit status: 0 if no failure is new; 1 if one is; 2 on a usage error; 3 if more runs were not judged than --unjudged " +
			"allows, there are no runs, a shard is missing or unfinished, or the results are cut off or cannot be read.",
		Example: "  merge night\n" +
			"  merge night --plot night.svg\n" +
			"  merge shard-0 shard-1 --known known-failures.txt",
		Args: atLeastOneArgument("the directories of a soak, or of its shards"),
		RunE: func(cmd *cobra.Command, dirs []string) error { return flags.run(cmd, c, dirs) },
	}
	f := cmd.Flags()
	flags.add(f)
	flags.saveFlags.addJUnit(f)
	f.StringVar(&flags.plot, "plot", "", "plot the failures, the recovery times and, with --verbose, the bounds to this `file`; "+
		plotFormatsHelp())
	return cmd
}

func (f *mergeFlags) run(cmd *cobra.Command, c Catalogue, dirs []string) (err error) {
	if !cmd.Flags().Changed("known") {
		announceIgnoredFile(cmd, "merge takes known failures only from --known")
	}
	if err := f.readKnown(cmd, c); err != nil {
		return err
	}
	f.gate = c.gate
	f.gate.baseline = baselinesOf(dirs)
	f.saveFlags.baseline = f.gate.baseline
	defer saveMemory()()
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
	plotOut, err := files.openPlot(f.plot)
	if err != nil {
		return err
	}
	to, out, err := files.openJSON(cmd, f.json)
	if err != nil {
		return err
	}
	saver, err := f.saveFlags.open(&files)
	if err != nil {
		return err
	}
	defer saver.close(&err)

	incomplete := checkComplete(summary)
	outcomeErr := f.report(cmd, summary, incomplete, to, out)
	f.save(saver, summary, incomplete)
	drawn := *summary
	if !f.verbose {
		drawn.Bounds = nil
	}
	drawing := func(to io.Writer, format string) error { return chart.Soak(to, format, &drawn) }
	return errors.Join(outcomeErr, incomplete, plotOut.draw(drawing))
}

// baselinesOf describes the baselines that the soaks in dirs were compared with. It returns "" if none of them used --against.
func baselinesOf(dirs []string) string {
	var names []string
	for _, dir := range dirs {
		// The error is ignored here, because soak.Merge reports it later.
		if params, _ := soak.ReadParams(dir); params.Against != "" {
			names = append(names, describeBaseline(params.Against))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " and ")
}

var errNoRuns = incompleteError{errors.New("the soak has no runs, so nothing was tested")}

// checkComplete returns an error if a soak is unfinished, or lacks a shard or some runs, since a pass would then be misleading.
func checkComplete(s *soak.Summary) error {
	switch {
	case s.Schedules == 0:
		return errNoRuns
	case len(s.MissingShards) > 0:
		return incompleteError{fmt.Errorf("shard %s has no runs here: name its directory, or resume it", s.MissingShards[0])}
	case len(s.Unfinished) > 0:
		return incompleteError{fmt.Errorf("the soak is unfinished in %s: wait for it, or resume it", strings.Join(s.Unfinished, ", "))}
	case len(s.CutOff) > 0:
		return incompleteError{fmt.Errorf("runs are missing in %s: copy its files again, or resume it", strings.Join(s.CutOff, ", "))}
	}
	return nil
}
