package cli

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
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
			"it, the new ones first. A soak of several managers gets a summary and a plot for each.\n\n" +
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
	flags.saveFlags.addReports(f)
	f.StringVar(&flags.plot, "plot", "", "plot the failures, the recovery times and, with --verbose, the bounds to this `file`; "+
		plotFormatsHelp())
	return cmd
}

func (f *mergeFlags) run(cmd *cobra.Command, c Catalogue, dirs []string) (err error) {
	if !cmd.Flags().Changed("known") {
		announceIgnoredFile(cmd, "merge takes known failures only from --known")
	}
	if f.knownLines, err = readKnownLines(f.known); err != nil {
		return err
	}
	defer saveMemory()()
	groups := groupByManager(dirs)
	var results []soakResult
	for _, group := range groups {
		summary, notes, err := soak.Merge(group...)
		if err != nil {
			return wrapSoakError(err)
		}
		label := c.label(summary.Manager, len(groups))
		if managerOfSubdir(group[0]) != "" {
			label.inKnownLines = summary.Manager
		}
		for _, note := range notes {
			fmt.Fprintln(cmd.ErrOrStderr(), label.prefix()+note)
		}
		results = append(results, soakResult{Summary: summary, label: label, incomplete: checkComplete(summary)})
	}
	c.warnUnknownNames(cmd.ErrOrStderr(), f.knownLines, mapSlice(results, func(r soakResult) string { return r.Manager })...)
	dirs = slices.Concat(groups...)
	f.gate = c.gate
	f.gate.baseline = baselinesOf(dirs)
	f.saveFlags.baseline = f.gate.baseline

	files := newOutputs(cmd)
	for _, dir := range dirs {
		files.inputs = append(files.inputs, soak.Files(dir)...)
	}
	defer files.close(&err)
	plots := make([]plotFile, len(results))
	for i, r := range results {
		if plots[i], err = files.openPlot(f.plotName(r.label)); err != nil {
			return err
		}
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

	errs := []error{f.report(cmd, results, to, out)}
	f.save(saver, results)
	for i, r := range results {
		drawn := *r.Summary
		if !f.verbose {
			drawn.Bounds = nil
		}
		errs = append(errs, plots[i].draw(func(to io.Writer, format string) error { return chart.Soak(to, format, &drawn) }))
	}
	return errors.Join(errs...)
}

// plotName returns the file for the plot of one manager. If there are several, night.svg becomes night-NAME.svg.
func (f *mergeFlags) plotName(label candidateLabel) string {
	if f.plot == "" || label.inResults == "" {
		return f.plot
	}
	extension := filepath.Ext(f.plot)
	return strings.TrimSuffix(f.plot, extension) + "-" + fileNameOf(label.inResults) + extension
}

// groupByManager returns the directories of each manager. For a soak of several managers, these are the subdirectories that the soak must
// have, whether or not they exist. The soaks of single managers form one group, since they are meant to be shards of one soak.
func groupByManager(dirs []string) [][]string {
	var names []string
	groups := map[string][]string{}
	add := func(name, dir string) {
		if groups[name] == nil {
			names = append(names, name)
		}
		groups[name] = append(groups[name], dir)
	}
	for _, dir := range dirs {
		managers := soak.ManagersIn(dir)
		for _, name := range managers {
			add(name, filepath.Join(dir, fileNameOf(name)))
		}
		if managers == nil {
			add(managerOfSubdir(dir), dir)
		}
	}
	return mapSlice(names, func(name string) []string { return groups[name] })
}

// managerOfSubdir returns the manager whose results are in dir, if dir is part of a soak of several managers. Otherwise it returns "".
func managerOfSubdir(dir string) string {
	params, _ := soak.ReadParams(dir) // soak.Merge reports the error
	if len(params.Managers) == 0 {
		return ""
	}
	return params.Manager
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
