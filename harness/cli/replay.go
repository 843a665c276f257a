package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/record"
)

func newReplay(c Catalogue) *cobra.Command {
	a := runFlags{replays: true}
	replay := &cobra.Command{
		Use:   "replay FILE|SCHEDULE",
		Short: "Rerun a schedule that failed, and report whether it fails again",
		Long: "Rerun a schedule that shrink or soak has saved, and report whether the check on its \"fails\" line fails again.\n\n" +
			"replay uses the Go manager, the workload, the seed and the limits that the schedule names; flags override them. A program " +
			"runs only if you name it with --file or --exec, since a schedule may come from someone else. It runs in real time, so its " +
			"failure may not repeat every time.\n\n" +
			knownHelp + exitStatusHelp,
		Example: "  replay failures/freshness-shop-17.txt --file stormwatch.yaml\n" +
			"  replay failures/freshness-naive-17.txt --transcript",
		Args: oneArgument(scheduleArgHelp),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, s, err := a.schedulePlan(cmd, c, "replay", args[0])
			if err != nil {
				return err
			}
			p.failingCheck = s.Run.Fails
			return p.run(cmd)
		},
	}
	a.clientFlags.add(replay, c)
	a.add(replay)
	return replay
}

// printComparison prints, for the last run on each engine, whether the check that is known to fail fails again.
func printComparison(out io.Writer, results []*harness.Result, fails string) {
	for i, r := range results {
		if i+1 == len(results) || results[i+1].Engine != r.Engine {
			fmt.Fprintf(out, "%s on %s: %s\n", r.Scenario, r.Engine, comparison(r, fails))
		}
	}
}

// comparison returns a phrase, such as "passes now", that tells whether the named check failed again in r.
func comparison(r *harness.Result, checkName string) string {
	switch r.Outcome {
	case record.Passed:
		return "passes now"
	case record.Failed:
		failed := r.FailedChecks()
		if slices.Contains(failed, checkName) {
			return "fails again: " + checkName
		}
		return "fails a different check: " + strings.Join(failed, ", ")
	}
	return terminal.OutcomeText(r.Outcome)
}
