package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

func newReplay(c Catalogue) *cobra.Command {
	var a runFlags
	var plain plainFlag
	replay := &cobra.Command{
		Use:   "replay FILE|SCHEDULE",
		Short: "Rerun a schedule that failed, and report whether it fails again",
		Long: "Run a schedule as try does, with the client, workload and seed that it names, and report whether the check on its\n" +
			"\"fails\" line fails again. shrink and soak write such files. All these lines are optional, and flags override them.\n" +
			knownHelp + exitStatusHelp,
		Example: "  replay failures/freshness-naive-17.txt\n  replay failures/freshness-naive-17.txt --engine all\n" +
			"  replay failures/freshness-naive-17.txt --manager mine --transcript",
		Args: oneArgument(scheduleArgHelp),
		RunE: func(cmd *cobra.Command, args []string) error {
			j, s, err := a.scheduleJob(cmd, c, "replay", args[0])
			if err != nil {
				return err
			}
			j.failingCheck = s.Run.Fails
			j.worker = plain.worker(cmd.Context(), c, j.engines, cmd.ErrOrStderr())
			return j.run(cmd)
		},
	}
	a.add(replay, c)
	plain.add(replay.Flags())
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

// comparison says in words whether a check has failed again.
func comparison(r *harness.Result, oracle string) string {
	switch r.Outcome {
	case record.Passed:
		return "passes now"
	case record.Failed:
		failed := r.FailedOracles()
		if slices.Contains(failed, oracle) {
			return "fails again: " + oracle
		}
		return "fails a different check: " + strings.Join(failed, ", ")
	}
	return outcomeText(r.Outcome)
}
