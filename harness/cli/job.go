package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/format"
)

// job is the work of one run, try or replay command: every task, with every seed, on every engine.
type job struct {
	runFlags
	setup
	worker runner.Worker
	tasks  []run // before the flags are applied
	// failingCheck is a check that is known to fail, to compare the results with. Empty: no comparison.
	failingCheck string
	// known are the failures that are set aside.
	known knownFailures
	// defaultManager is set if the manager is the default, because none was named.
	defaultManager bool
}

// runAt returns run i of the job on an engine. Runs are numbered seed by seed. In a search the name contains the seed.
func (j *job) runAt(e runner.Engine, i int) run {
	r := j.tasks[i%len(j.tasks)]
	r.Spec = j.newSpec(r.Scenario, e, j.seeds.first+uint64(i/len(j.tasks)))
	r.Brief = j.brief
	r.Trials = j.trials
	if e.Kind != runner.Virtual {
		r.Logs = j.logs
	}
	r.name = r.scenario() + " on " + e.String()
	if j.isSearch() {
		r.name += fmt.Sprintf(", seed %d", r.Seed)
	}
	return r
}

// parallelism returns how many runs and trials take place at once on an engine.
func (j *job) parallelism(e runner.Engine) int { return cmp.Or(j.workers, e.Parallelism()) }

// isSearch reports whether the job is a search, which ends with the first run that does not pass.
func (j *job) isSearch() bool { return j.seeds.count() > 1 }

// run executes the job's runs and prints the results.
func (j *job) run(cmd *cobra.Command) (err error) {
	if j.logs, err = makeLogsDir(j.logs, j.engines); err != nil {
		return err
	}
	b := batch{
		outputs: newOutputs(cmd, j.inputs...), worker: j.worker, engines: j.engines, run: j.runAt,
		numRuns: func(runner.Engine) int { return len(j.tasks) * j.seeds.count() },
		json:    j.json, saveFlags: j.saveFlags, records: j.transcript != "",
		workers: j.workers, announce: true,
	}
	if j.client.Program != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), j.timeEstimate())
	}
	var results []*harness.Result
	var found, unusable *harness.Result // the result that ended a search, and the usage error that ended the job
	b.omitted = func(one run, i int) *harness.Result {
		if unusable == nil || i >= len(j.tasks) {
			return nil
		}
		return omittedResult(one, unusable)
	}
	return b.execute(cmd, func(one run, r *harness.Result) bool {
		r.Known = j.known.has(r)
		b.progress.End(one.name, terminal.OutcomeText(r.Outcome), r, j.isSearch() && r.Outcome == record.Passed)
		if !j.isSearch() && r.Record != nil {
			for _, step := range schedule.LeftOut(r.Record) {
				b.progress.Report("warning: a step was left out: " + step)
			}
		}
		if hasOutcome(r) {
			b.write(r)
		}
		results = append(results, r)
		if found != nil || unusable != nil {
			return false
		}
		// A run that the user has interrupted is not judged, but it is not what the search looks for.
		if j.isSearch() && (r.Outcome == record.Failed && !r.Known || r.Outcome == record.NotJudged && !b.interrupted(r)) {
			found = r
		}
		if r.Usage && j.client.Program != nil && (found != nil || neverStarts(results, j.parallelism(one.Engine))) {
			unusable = new(*r) // with its record, which the batch drops
		}
		return found == nil && unusable == nil
	}, func(out io.Writer) error {
		j.print(out, results)
		appendJobSummary(cmd, func(markdown io.Writer) { j.printer().markdown(markdown, results) })
		if found != nil {
			fmt.Fprintf(out, "seed %d is the first of %s that did not pass, with %s on %s\n", found.Seed, &j.seeds, found.Scenario,
				found.Engine)
		}
		printLinks(out, j.client.Program != nil, results...)
		applies := func(r *harness.Result) bool {
			return r.Outcome != record.NotAsked || slices.ContainsFunc(r.Verdicts, isImpactVerdict)
		}
		if j.client.Program != nil && len(results) > 0 && !slices.ContainsFunc(results, applies) {
			skipped := findingOf(results[0])
			skipped.error = errUsage // the user has chosen only scenarios that cannot apply to the program
			return skipped
		}
		return resultsError(results, j.known)
	})
}

// neverStarts reports whether no run of a program has had a verdict, although those that began together are over. One failed start may be
// bad luck.
func neverStarts(results []*harness.Result, parallelism int) bool {
	return len(results) >= parallelism && !slices.ContainsFunc(results, func(r *harness.Result) bool { return len(r.Verdicts) > 0 })
}

// omittedResult returns the result of a run that did not take place because of another run's usage error.
func omittedResult(one run, cause *harness.Result) *harness.Result {
	r := harness.NotJudged(harness.Result{Engine: one.Engine.String(), Manager: cause.Manager, Workload: one.Workload, Seed: one.Seed},
		fmt.Errorf("not run, since the program could not be tested in %s", cause.Scenario))
	r.Usage = !hasOutcome(cause) // then the output files stay as they are
	return r
}

func (j *job) printer() printer {
	p := j.client.Program
	return printer{
		known: j.known, search: j.isSearch(), verbose: j.verbose, program: p != nil, haproxy: p != nil && p.HAProxy,
		controller: j.client.IsController(),
	}
}

// print prints the transcripts, the table, and whether j.failingCheck failed again.
func (j *job) print(out io.Writer, results []*harness.Result) {
	for _, r := range results {
		if j.transcript != "" {
			full := j.transcript == transcriptFull
			fmt.Fprintf(out, "%s on %s with %s, seed %d, digest %s\n%s\n", r.Scenario, r.Engine, format.Manager(r.Manager), r.Seed,
				r.Record.Digest(),
				r.Record.Transcript(record.TranscriptOptions{Updates: full, Exact: full}))
		}
	}
	j.printer().print(out, results)
	if client := versionsOf("").Client; client != "" && j.client.Program == nil {
		fmt.Fprintf(out, "judged with etcd's client %s\n", client) // a service may run another one
	}
	if j.defaultManager {
		fmt.Fprintf(out, "tested the default manager, %s; use --manager or --exec to choose another\n", j.client)
	}
	if j.logs != "" {
		fmt.Fprintf(out, "the logs are in %s, in a folder for each run\n", j.logs)
	}
	if j.failingCheck != "" {
		printComparison(out, results, j.failingCheck)
	}
	printLock(out, results)
	printUnchecked(out, j.client.Program, results)
}
