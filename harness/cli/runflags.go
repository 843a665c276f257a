package cli

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/runner"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// runFlags are the flags that run and try have in common.
type runFlags struct {
	engineFlags engineFlags
	clientFlags clientFlags
	workload    string
	seed        uint64
	seeds       seedRange
	within      withinFlag
	brief       bool
	verbose     bool
	limit       time.Duration
	json        string
	transcript  string
	saveFlags   saveFlags
	known       string
	logs        string
}

// The values of --transcript.
const (
	transcriptPlain = "plain"
	transcriptFull  = "full"
)

// add defines the flags on a command.
func (a *runFlags) add(c *cobra.Command, catalogue Catalogue) {
	a.addRun(c, catalogue)
	a.engineFlags.add(c, runner.AllEngines)
	f := c.Flags()
	f.Func("seeds", "search a `range` of seeds, such as 1-100, for the first that does not pass, and stop there", a.seeds.Set)
	c.MarkFlagsMutuallyExclusive("seed", "seeds")
	f.StringVar(&a.json, "json", "",
		"write the results to this `file`, one JSON object per line; - means stdout, and moves the table to stderr")
	a.saveFlags.add(f)
	f.StringVar(&a.logs, "logs", "",
		"keep the complete output of the program and the etcd members in this `directory`, in a folder for each run in real time")
	f.BoolVar(&a.verbose, "verbose", false, "print the evidence of each failure, and the checks that did not apply")
	f.StringVar(&a.known, "known", "", "a `file` of known failures; only new failures then cause exit status 1")
	f.StringVar(&a.transcript, "transcript", "",
		"print the timeline of each run; --transcript="+transcriptFull+" adds every update, and times in nanoseconds")
	f.Lookup("transcript").NoOptDefVal = transcriptPlain
}

// addRun defines the flags that describe a run, regardless of the engine.
func (a *runFlags) addRun(c *cobra.Command, catalogue Catalogue) {
	f := c.Flags()
	a.clientFlags.add(c, catalogue)
	addWorkload(c, &a.workload)
	f.Uint64Var(&a.seed, "seed", 1, "the seed for all random choices")
	a.within.add(f)
	f.BoolVar(&a.brief, "brief", false, "end a run in virtual time soon after the views have recovered, as matrix does")
	addLimit(c, &a.limit)
}

// applySchedule applies a schedule's workload and seed where no flag overrides them.
func (a *runFlags) applySchedule(c *cobra.Command, r schedule.Run) {
	given := c.Flags().Changed
	if r.Workload != "" && !given("workload") {
		a.workload = r.Workload
	}
	if r.Seed > 0 && !given("seed") && !given("seeds") {
		a.seed = r.Seed
	}
}

func addWorkload(c *cobra.Command, name *string) {
	c.Flags().StringVar(name, "workload", "", "the workload to run with, see list --workloads (default: the client's usual one)")
}

// addLimit defines --limit, for every command that executes runs.
func addLimit(c *cobra.Command, limit *time.Duration) {
	const about = "kill a run after this wall-clock `duration`, such as 10m, and count it as not judged (default: based on the length " +
		"of the schedule)"
	c.Flags().Func("limit", about, func(text string) (err error) {
		if *limit, err = time.ParseDuration(text); err == nil && *limit < 0 {
			err = errors.New("must not be negative")
		}
		return err
	})
}

// job checks the flags and makes a job. scenarios are the names that a file of known failures may have; nil: any.
func (a runFlags) job(c Catalogue, client runner.Client, tasks []run, scenarios []string) (*job, error) {
	if !a.seeds.given {
		a.seeds = seedRange{first: a.seed, last: a.seed}
	}
	engines, err := a.engineFlags.engines(client)
	if err != nil {
		return nil, err
	}
	m, err := c.candidateFor(client)
	if err != nil {
		return nil, err
	}
	if err := checkWorkload(m, a.workload); err != nil {
		return nil, err
	}
	if a.transcript != "" && a.transcript != transcriptPlain && a.transcript != transcriptFull {
		return nil, fmt.Errorf("--transcript=%s: want no value, or %s", a.transcript, transcriptFull)
	}
	known, err := readKnownFailures(a.known, scenarios)
	if err != nil {
		return nil, err
	}
	a.workload = cmp.Or(a.workload, m.Workloads[0].Name)
	return &job{
		runFlags: a, client: client, worker: runner.Worker{Keys: c.keys}, engines: engines,
		tasks: tasks, known: known, inputs: []string{a.known, a.clientFlags.file},
	}, nil
}
