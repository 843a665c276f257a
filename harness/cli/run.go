package cli

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

// placeholderHelp lists the placeholders.
const placeholderHelp = "Placeholders in the commands, --env and --view:\n" +
	"{alpha}\tthe URLs of cluster alpha, separated by commas\n" +
	"{alpha.hosts}\tthe same as host:port\n" +
	"{alpha.user}\ta login, with {alpha.password}; alpha then requires it\n" +
	"{alpha.cacert}\ta file for TLS, with {alpha.cert} and {alpha.key}; alpha then requires them\n" +
	"{port}\ta free port; {port2} and so on are more\n" +
	"{dir}\ta new folder for each instance\n" +
	"{number}\t1 for the first instance, 2 for its rival\n" +
	"{kubeconfig}\twith --kubernetes, the kubeconfig file\n\n"

// stormwatchPackage is the import path of the stock stormwatch command, all of whose managers are built in. A user's own command may reuse
// the names of those managers, so only the import path tells the two apart.
const stormwatchPackage = "github.com/stormwatch/stormwatch/cmd/stormwatch"

func isBuiltInCommand() bool { return strings.TrimSuffix(mainPackage(), ".test") == stormwatchPackage }

func newRun(c Catalogue) *cobra.Command {
	var a runFlags
	run := &cobra.Command{
		Use:   "run [SCENARIO...]",
		Short: "Run the scenarios, which reproduce real incidents",
		Long: "Run scenarios against an etcd client, and print its problems and their fixes. Without names, a Go manager gets all " +
			"scenarios, and a program the default ones, which list marks. The name pull-request stands for a short list.\n\n" +
			placeholderHelp + knownHelp + exitStatusHelp,
		Example: "  run hung-leader-disk --manager naive    # a client with a bug\n" +
			"  run leader-killed --engine embedded --report page.html\n" +
			"  run pull-request --against HEAD^        # your own client's gate\n" +
			"  run --exec './shop --etcd {alpha}' --keys keys.json\n" +
			"  run --kubernetes --exec ./controller    # runs twice: no fixed port",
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
			clients, err := a.chooseClients(c, client)
			if err != nil {
				return err
			}
			p, err := a.plan(c, clients, tasks, c.scenarioNames())
			if err != nil {
				return err
			}
			// With --seeds, the user has named exactly the seeds to run, so no further seeds are tried.
			p.repeats = !a.seeds.given
			p.wholeCatalogue = len(names) == 0 && client.Program == nil
			p.builtIn = client.Program == nil && isBuiltInCommand()
			if err := a.clientFlags.announceFallback(cmd, c, clients...); err != nil {
				return err
			}
			warnAboutProgram(cmd, client, c.clustersOf(tasks)...)
			return p.run(cmd)
		},
	}
	a.clientFlags.addList(run, c)
	a.add(run)
	run.Flags().BoolVar(&a.first, "first", false, "stop at the first new failure")
	run.Flags().Func("trials", "the `number` of trials that request-faults may run, or all (default: 40 for a program, else all)",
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

// scenarioTasks makes a task for each scenario that the names select.
func scenarioTasks(c Catalogue, names []string) ([]run, error) {
	selected, err := c.selectScenarios(names)
	return mapSlice(selected, func(s harness.Scenario) run {
		return run{Spec: runner.Spec{Scenario: runner.ScenarioRef{Name: s.Name}}, words: []string{"run", s.Name}}
	}), err
}
