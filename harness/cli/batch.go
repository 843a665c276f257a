package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/runner"
	"github.com/stormwatch/stormwatch/harness/record"
)

// run is one run of a command.
type run struct {
	runner.Spec
	// words are the command-line arguments that select the run, for example "run" and "leader-moved".
	words []string
	// as is the scenario's name in the output; empty: the name in the spec. name labels the run in the progress display.
	as, name string
	// row is the index of the part of the output that the run belongs to.
	row int
}

func (r run) scenario() string { return cmp.Or(r.as, r.Scenario.Name) }

// batch executes a command's runs, engine by engine. It shows their progress and writes the output files.
//
//	runs ──► children ──► results, in the order of the runs ──► progress, --json, --record, --report, --junit ──► what the command prints
type batch struct {
	outputs
	worker  runner.Worker
	engines []runner.Engine
	n       func(e runner.Engine) int        // how many runs there are on an engine
	run     func(e runner.Engine, i int) run // run i on it
	inOne   int                              // runs per child process in virtual time; zero: one
	// json is the value of --json. keeping names the other output files.
	json    string
	keeping keepFlags
	// records is set if the command prints from the runs' records, and lean if it never reads them.
	records, lean bool
	counted       int // the total for the progress display, if it does not count runs

	ctx      context.Context
	objects  *objects
	progress *progress
	writing  error // the first error from writing --json
}

// make executes the runs and passes their results to each until it returns false. It then calls print, even after an interrupt. The
// returned error covers the interrupt, write errors and print's error.
func (b *batch) make(cmd *cobra.Command, each func(run, *harness.Result) (more bool), print func(out io.Writer) error) (err error) {
	defer b.end(&err)
	if err := prepare(cmd, b.engines); err != nil {
		return err
	}
	var out io.Writer
	if b.objects, out, err = b.results(cmd, b.json); err != nil {
		return err
	}
	keep, err := b.keeping.open(&b.outputs)
	if err != nil {
		return err
	}
	defer keep.close(&err)
	b.ctx, b.lean = cmd.Context(), b.lean && !keep.needsRecords()
	total, done, more := 0, 0, true
	for _, e := range b.engines {
		total += b.n(e)
	}
	b.progress = newProgress(cmd.ErrOrStderr(), cmp.Or(b.counted, total))
	defer b.progress.close()
	for _, e := range b.engines {
		if !more || b.ctx.Err() != nil {
			break
		}
		b.on(e, func(one run, r *harness.Result) bool {
			r.Scenario, r.Again = one.scenario(), rerunCommand(one.Spec, one.words...)
			if !b.interrupted(r) {
				done++
			}
			more = each(one, r) && b.writing == nil
			keep.keep(r, one.Scenario.Schedule, nil)
			if !b.records {
				r.Record = nil // records are large, and a command may make many runs
			}
			return more
		})
	}
	b.progress.close()
	printed := print(out)
	if b.ctx.Err() != nil && done < total {
		err = unfinished{fmt.Errorf("interrupted after %d of %d runs", done, total)}
	}
	return errors.Join(err, b.writing, printed)
}

// interrupted reports whether the user stopped a run before it had a result.
func (b *batch) interrupted(r *harness.Result) bool {
	return r.Outcome == record.NotJudged && b.ctx.Err() != nil
}

// write writes an object to --json. It does nothing after a write error.
func (b *batch) write(object any) {
	if b.writing == nil {
		b.writing = b.objects.write(object)
	}
}

// on executes the runs on one engine, with that engine's parallelism.
func (b *batch) on(e runner.Engine, each func(run, *harness.Result) (more bool)) {
	n, inOne := b.n(e), 1
	if e.Kind == runner.Virtual {
		inOne = max(b.inOne, 1)
	}
	do := func(ctx context.Context, part int) []*harness.Result {
		var specs []runner.Spec
		for i := part * inOne; i < min((part+1)*inOne, n); i++ {
			one := b.run(e, i).Spec
			one.Lean = b.lean
			specs = append(specs, one)
		}
		name := b.run(e, part*inOne).name
		defer b.progress.begin(name)()
		return b.worker.RunAll(ctx, specs, func(what string) { b.progress.say(name + " " + what) })
	}
	i := 0
	runner.ParallelInOrder(b.ctx, e.AtOnce(), (n+inOne-1)/inOne, do, func(_ int, results []*harness.Result) bool {
		for _, r := range results {
			if !each(b.run(e, i), r) {
				return false
			}
			i++
		}
		return true
	})
}

// outcome returns the errors of the runs that did not pass; nil if all passed or failed as known. Each problem has one error. The runs that
// were not judged follow, the first of each cause before the others.
func outcome(results []*harness.Result, known failures) error {
	first := mapped(problemsOf(results, known), func(p *problem) error { return problemFinding(p) })
	var others []error
	if slices.ContainsFunc(results, func(r *harness.Result) bool { return r.Outcome == record.Failed && !r.Known }) {
		others = append(others, errFailed) // the exit status depends on the outcomes alone
	}
	unjudged := slices.DeleteFunc(slices.Clone(results), func(r *harness.Result) bool { return r.Outcome != record.NotJudged })
	for _, group := range byCause(unjudged) {
		errs := mapped(group, func(r *harness.Result) error { return findingOf(r) })
		first, others = append(first, errs[0]), append(others, errs[1:]...)
	}
	return errors.Join(append(first, others...)...)
}
