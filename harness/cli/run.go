package cli

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/runner"
)

func newRun(c Catalogue) *cobra.Command {
	var a runFlags
	run := &cobra.Command{
		Use:   "run [scenario...]",
		Short: "Test a client with scenarios",
		Long: "Run the named scenarios, or all of them, against a client and print a table of verdicts.\n" +
			knownHelp +
			"Exit status: 0 if every check passed or is a known failure, 1 if one failed, 2 on a usage error, 3 if a run could\n" +
			"not be judged.",
		Example: "  run\n  run hung-leader-disk --manager naive --transcript\n  run hung-leader-disk --engine all\n" +
			"  run leader-killed --seeds 1-100\n" +
			"  run --exec './shop --etcd {alpha}' --keys keys.json",
		ValidArgsFunction: completeWith(c.scenarioCompletions()...),
		RunE: func(cmd *cobra.Command, names []string) error {
			client, err := a.clientFlags.resolve(cmd)
			if err != nil {
				return err
			}
			if len(names) == 0 && client.Program != nil {
				if names, err = c.defaultScenarios(client.Program, a.workload); err != nil {
					return err
				}
			}
			tasks, err := scenarioTasks(c, names)
			if err != nil {
				return err
			}
			j, err := a.job(c, client, tasks, c.scenarioNames())
			if err != nil {
				return err
			}
			a.clientFlags.announceFallback(cmd, client)
			warnPlaceholders(cmd, client, c.clustersOf(tasks)...)
			return j.run(cmd)
		},
	}
	a.add(run, c)
	run.Flags().Func("trials", "the `limit` on the trials of request-faults, or all (default: 40 for a program, else all)",
		func(text string) (err error) {
			if text == "all" {
				a.trials = math.MaxInt32
			} else if a.trials, err = strconv.Atoi(text); err != nil || a.trials < 1 {
				return errors.New("want a number above zero, or all")
			}
			return nil
		})
	return run
}

// scenarioTasks makes a task for each named scenario; a repeated name counts once, and no name means all scenarios.
func scenarioTasks(c Catalogue, names []string) ([]run, error) {
	if len(names) == 0 {
		names = c.inProcessScenarios()
	}
	if len(names) == 0 {
		return nil, errNoScenarios
	}
	var list []run
	for i, name := range names {
		if _, err := c.scenario(name); err != nil {
			return nil, err
		}
		if !slices.Contains(names[:i], name) {
			list = append(list, run{Spec: runner.Spec{Scenario: runner.ScenarioRef{Name: name}}, words: []string{"run", name}})
		}
	}
	return list, nil
}
