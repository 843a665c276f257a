package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/rank"
	"github.com/stormwatch/stormwatch/harness/internal/runner"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/schedule/draw"
	"github.com/stormwatch/stormwatch/harness/soak"
)

// soakCommand holds the flags and state of one soak command.
type soakCommand struct {
	params        soak.Params
	seeds         seedRange
	duration      time.Duration
	workers       int
	limit         time.Duration
	out           string
	resume, first bool
	causes        bool // whether to look for causes
	unjudged      percentage
	plain         plainFlag
	saveFlags     saveFlags
	engineFlags   engineFlags
	clientFlags   clientFlags

	worker   runner.Worker
	engine   runner.Engine
	client   runner.Client
	manager  harness.Candidate
	progress *soakProgress
	saver    *saver
}

func newSoak(c Catalogue) *cobra.Command {
	var a soakCommand
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "Run thousands of random schedules, and save the results",
		Long: "Generate a schedule from each seed, run it with the client, and write one line of JSON per run to a directory. soak\n" +
			"shrinks the first failures of each check and looks for their causes. At the end, or after Ctrl-C, it prints a\n" +
			"summary of all runs in the directory. merge prints that summary again, and combines shards.\n" +
			"Exit status: 0 if every run passed, 1 if one failed, 2 on a usage error, 3 if more runs were not judged than\n" +
			"--unjudged allows, the results could not be written, or the soak was interrupted.",
		Example: "  soak --seeds 1-1000\n  soak --for 8h --manager naive --out night\n  soak --seeds 1-2000 --manager naive --first\n" +
			"  soak --for 8h --out night --resume\n  soak --seeds 1-10000 --shard 0/4 --out shard-0",
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.run(cmd, c) },
	}
	f := cmd.Flags()
	f.Func("seeds", "the `range` of seeds, such as 1-10000; with --for, as many of them as time allows", a.seeds.Set)
	f.DurationVar(&a.duration, "for", 0,
		"how long to run, including the search for causes, such as 8h; runs in progress are allowed to finish")
	a.engineFlags.add(cmd)
	a.clientFlags.add(cmd, c)
	f.StringVar(&a.params.Workload, "workload", "",
		"the workload to run with, see list --workloads (default: one of the client's, picked for each schedule)")
	f.IntVar(&a.workers, "workers", 0, "the number of parallel runs (default: one per processor, or three with the embedded engine)")
	f.TextVar(&a.params.Shard, "shard", soak.Shard{}, "the `part` of the soak to run, such as 0/4, to split it across machines")
	f.Bool("blind", false, "deprecated, and ignored with a warning: every schedule depends only on its seed")
	f.BoolVar(&a.causes, "explain", true, "shrink failures and look for their cause; --explain=false turns this off")
	f.BoolVar(&a.first, "first", false,
		"stop at the first failure; for a client with a known bug, at the first failure of the check that should catch it")
	addLimit(cmd, &a.limit)
	a.unjudged.add(f)
	f.StringVar(&a.out, "out", "", "a `directory` for the results (default: soak- and the client's name, plus the shard)")
	f.BoolVar(&a.resume, "resume", false, "continue the soak in the directory; you need not repeat its original flags")
	a.saveFlags.add(f)
	a.plain.add(f)
	return cmd
}

// run checks the flags, runs the soak and prints its summary.
func (s *soakCommand) run(cmd *cobra.Command, c Catalogue) (err error) {
	if cmd.Flags().Changed("blind") {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: --blind is deprecated and has no effect: every schedule depends only on its seed")
	}
	if s.client, err = s.clientFlags.resolve(cmd); err != nil {
		return err
	}
	if err := s.applyDefaults(cmd); err != nil {
		return err
	}
	if err := s.resolve(c); err != nil {
		return err
	}
	warnPlaceholders(cmd, s.client, s.manager.Told()...)
	if err := prepareEngines(cmd, []runner.Engine{s.engine}); err != nil {
		return err
	}
	config := s.config()
	if err := config.Check(); err != nil { // before the build, which may take minutes
		return wrapSoakError(err)
	}
	s.saveFlags.appendRuns = s.resume
	files := outputs{inputs: append(soak.Files(s.out), s.clientFlags.file)}
	defer files.close(&err)
	if s.saver, err = s.saveFlags.open(&files); err != nil {
		return err
	}
	defer s.saver.close(&err)
	s.worker = s.plain.worker(cmd.Context(), c, []runner.Engine{s.engine}, cmd.ErrOrStderr())
	fmt.Fprintf(cmd.ErrOrStderr(), "the results are in %s\n", s.out)
	s.progress = newSoakProgress(cmd.ErrOrStderr(), s.params)
	runErr := wrapSoakError(soak.Run(cmd.Context(), config))
	s.progress.close()
	if _, err := soak.ReadParams(s.out); err != nil && runErr != nil {
		return runErr // the soak never started
	}
	summary, notes, err := soak.Merge(s.out)
	if err != nil {
		return errors.Join(runErr, wrapSoakError(err))
	}
	summary.Print(cmd.OutOrStdout())
	appendJobSummary(cmd, summary.Markdown)
	for _, note := range notes {
		fmt.Fprintln(cmd.ErrOrStderr(), note)
	}
	outcomeErr := soakOutcomeError(summary, summary.Outcomes.Failed > 0, s.unjudged)
	return errors.Join(soakInterruptError(cmd.Context(), s.params, summary), runErr, outcomeErr)
}

var unsafeDirChars = regexp.MustCompile(`[^\pL\d._-]+`)

// applyDefaults fills in missing flags. A resumed soak takes them from its original parameters.
func (s *soakCommand) applyDefaults(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	s.params.Manager = s.client.String()
	if s.client.HasFile() {
		s.params.Digest = s.client.Program.Digest()
	}
	if s.out == "" {
		s.out = "soak-" + unsafeDirChars.ReplaceAllString(s.client.Title(), "-")
		if !s.params.Shard.Whole() {
			s.out += fmt.Sprintf("-%d-of-%d", s.params.Shard.Index, s.params.Shard.Of)
		}
	}
	s.params.Version, s.params.For = soak.Version, soak.Length(s.duration)
	s.params.First, s.params.Last = s.seeds.first, s.seeds.last
	if given("for") && s.duration <= 0 {
		return fmt.Errorf("--for %s: want a positive duration", s.duration)
	}
	if original, err := soak.ReadParams(s.out); s.resume && err == nil {
		for flag, take := range map[string]func(){
			"seeds":    func() { s.params.First, s.params.Last = original.First, original.Last },
			"for":      func() { s.params.For = original.For },
			"engine":   func() { s.engineFlags = engineFlags{kind: &original.Engine} },
			"workload": func() { s.params.Workload = cmp.Or(s.params.Workload, original.Workload) }, // the file may set it
			"shard":    func() { s.params.Shard = original.Shard },
		} {
			if !given(flag) {
				take()
			}
		}
		if !given("manager") && !given("exec") && !s.client.HasFile() || s.client.Matches(original.Manager) {
			s.params.Manager = original.Manager
		}
		return nil
	}
	switch {
	case !given("seeds") && !given("for"):
		return errors.New("say how much to run: --seeds 1-1000, or --for 8h, or both")
	case !given("seeds"):
		s.params.First, s.params.Last = 1, maxSeeds
	}
	return nil
}

// resolve looks up the soak's engine and manager.
func (s *soakCommand) resolve(c Catalogue) error {
	engines, err := s.engineFlags.engines(s.client)
	if err != nil {
		return err
	}
	if len(engines) != 1 {
		return fmt.Errorf("--engine %s: want one engine", &s.engineFlags)
	}
	s.engine, s.params.Engine = engines[0], engines[0].String()
	if !s.client.Matches(s.params.Manager) { // the flags do not repeat the original client
		if s.client, err = resumedClient(s.params.Manager, s.clientFlags.program.Keys); err != nil {
			return err
		}
	}
	if s.manager, err = c.candidateFor(s.client); err != nil {
		return err
	}
	if s.client.Program != nil {
		s.params.Program = s.manager.Name
	}
	if s.workers < 0 {
		return fmt.Errorf("--workers %d: want a positive number", s.workers)
	}
	return checkWorkload(s.manager, s.params.Workload)
}

// resumedClient returns the client that soak.json names. If its keys came from a pipe, it reads them from keys instead.
func resumedClient(saved, keys string) (runner.Client, error) {
	client, err := runner.ParseClient(saved)
	if client.HasFile() {
		return client, fmt.Errorf("the soak was started with a program from a file, which runs only if you say so: add %s", saved)
	}
	if p := client.Program; err == nil && p != nil && isPipe(p.Keys) {
		if keys == "" {
			return client, fmt.Errorf("--keys %s: the keys came from a pipe and were not saved; give --keys again", p.Keys)
		}
		p.Keys = keys
	}
	return client, err
}

// config makes the configuration of the soak.
func (s *soakCommand) config() soak.Config {
	c := soak.Config{
		Params: s.params, Dir: s.out, Resume: s.resume, Workers: cmp.Or(s.workers, s.engine.Parallelism()),
		Draw: func(seed uint64) schedule.Schedule { return draw.Schedule(seed, s.space()) }, Run: s.runAndSave,
		Begun: func(l soak.Line) { s.progress.resumed(l) }, Done: func(l soak.Line) { s.progress.done(l) },
		Torn: func(file string) {
			s.progress.report(file +
				": the last line was incomplete because the soak was killed while writing it; dropping the line and repeating its run")
		},
	}
	if s.causes {
		c.Explain = s.explain
	}
	if s.first { // for a manager with a known bug, only the expected check counts
		c.Enough = func(l soak.Line) bool {
			return slices.ContainsFunc(l.Failed, func(f soak.Failure) bool {
				return s.manager.Caught == "" || f.Oracle == s.manager.Caught
			})
		}
	}
	return c
}

// space is what the schedules are drawn from.
func (s *soakCommand) space() draw.Space {
	all := workloadNames(s.manager)
	if s.client.Program != nil {
		all = all[:1] // a program is only known to read one key layout
	}
	if s.params.Workload != "" {
		all = []string{s.params.Workload}
	}
	return draw.Space{Workloads: all, Told: s.manager.Told()}
}

// spec returns the spec for a schedule. It matches try's spec, so that try replays the run.
func (s *soakCommand) spec(seed uint64, drawn schedule.Schedule) runner.Spec {
	return runner.Spec{
		Scenario: scheduleRef(drawn), Engine: s.engine, Client: s.client, Seed: seed,
		Workload: cmp.Or(drawn.Run.Workload, s.manager.Workloads[0].Name), Limit: s.limit,
	}
}

// runAndSave runs a random schedule, and saves the run for the page.
func (s *soakCommand) runAndSave(ctx context.Context, seed uint64, drawn schedule.Schedule) *harness.Result {
	r := s.execute(ctx, seed, drawn)
	if r.Outcome != record.NotJudged || ctx.Err() == nil { // an interrupted run is dropped, and repeated on resume
		s.saver.save(r, drawn.String(), nil)
	}
	return r
}

// execute executes one run in a child process.
func (s *soakCommand) execute(ctx context.Context, seed uint64, drawn schedule.Schedule) *harness.Result {
	o := s.spec(seed, drawn)
	r := s.worker.Run(ctx, o)
	r.Again = rerunCommand(o, "try", drawn.Line())
	return r
}

// wrapSoakError wraps an error from package soak in an incompleteError, unless it is a usage error.
func wrapSoakError(err error) error {
	var file *soak.FileError
	if errors.As(err, &file) || errors.Is(err, soak.ErrHopeless) {
		return incompleteError{err}
	}
	return err
}

// soakInterruptError returns an error if the soak was interrupted before it finished.
func soakInterruptError(ctx context.Context, p soak.Params, s *soak.Summary) error {
	resume := "--resume"
	if p.Digest != "" {
		resume += " " + p.Manager
	}
	switch total := p.Seeds(); {
	case ctx.Err() == nil:
		return nil
	case p.For > 0:
		return incompleteError{fmt.Errorf("interrupted after %d runs; continue with %s", s.Schedules, resume)}
	case s.Schedules < total:
		return incompleteError{fmt.Errorf("interrupted after %d of %d runs; continue with %s", s.Schedules, total, resume)}
	}
	return nil
}

// percentage is a percentage of a soak's runs.
type percentage float64

// add defines --unjudged.
func (p *percentage) add(f *pflag.FlagSet) {
	f.Func("unjudged",
		"the `percentage` of runs, such as 1%, that may end without a verdict before the exit status is 3 (default: none)", p.set)
}

func (p *percentage) set(text string) error {
	number, percent := strings.CutSuffix(text, "%")
	part, err := strconv.ParseFloat(number, 64)
	if err != nil || !percent || !(part >= 0 && part < 100) {
		return errors.New("want a percentage of all runs, such as 1%")
	}
	*p = percentage(part)
	return nil
}

// allows reports whether part out of all is within the share.
func (p percentage) allows(part, all int) bool { return 100*float64(part) <= float64(p)*float64(all) }

// soakOutcomeError returns the error for a soak's runs, or nil if all passed. failed is set if there is a failure that counts. unjudged is
// the share of runs that may lack a verdict.
func soakOutcomeError(s *soak.Summary, failed bool, unjudged percentage) error {
	var errs []error
	if failed {
		errs = append(errs, errFailed)
		for _, g := range s.Failures {
			if g.Status == soak.Known {
				continue
			}
			title, text := "soak: "+g.Key, g.Evidence
			if g.Cause != "" {
				text += "\n  cause: " + g.Cause
			}
			var names, diagnoses []string
			for _, d := range s.Diagnoses {
				if d.Key == g.Key {
					names = append(names, d.Diagnosis)
					diagnoses = append(diagnoses, rank.Describe(record.Verdict{Diagnosis: d.Diagnosis, Symptom: d.Symptom}).Text("  "))
				}
			}
			if len(names) > 0 {
				title, text = strings.Join(names, ", ")+" in "+title, strings.Join(diagnoses, "\n")+"\n"+text
			}
			errs = append(errs, finding{errFailed, title, text + "\n  again: " + g.Again})
		}
	}
	if !unjudged.allows(s.Outcomes.NotJudged, s.Schedules) {
		errs = append(errs, errNotJudged)
		for _, u := range s.Unjudged {
			errs = append(errs, finding{errNotJudged, "soak: not judged", u.Cause + "\n  again: " + u.Again})
		}
	}
	return errors.Join(errs...)
}
