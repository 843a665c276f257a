package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/redact"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/text"
)

func newTry(c Catalogue) *cobra.Command {
	var a runFlags
	var onlyWhole bool
	try := &cobra.Command{
		Use:   "try FILE|SCHEDULE",
		Short: "Test a client with faults that you choose",
		Long: "Run a client through a schedule of faults, and apply every check. The argument is the schedule, its file, or - for " +
			"standard input.\n\n" +
			"A schedule has steps with a start and a length, separated by semicolons or line breaks. list --faults prints the " +
			"faults, and docs/reference/schedules.md has the syntax. A schedule may name a Go manager, a workload, a seed " +
			"and limits; flags override them.\n\n" +
			"A second step can hide a bug. So unless a schedule fails, try runs it again with each fault alone, without its faults, and " +
			"without its Rival.\n\n" +
			knownHelp + exitStatusHelp,
		Example: "  try 'HangDisk(alpha/leader) for 30s'\n" +
			"  try '5s for 30s Isolate(alpha/leader); 12s Compact(alpha)'\n" +
			"  try incident.txt --exec './shop --etcd {alpha}' --keys keys.json",
		Args: oneArgument(scheduleArgHelp),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, _, err := a.schedulePlan(cmd, c, "try", args[0])
			if err != nil {
				return err
			}
			p.rerunsFaults = !onlyWhole
			return p.run(cmd)
		},
	}
	a.clientFlags.add(try, c)
	a.add(try)
	try.Flags().BoolVar(&onlyWhole, "whole", false, "do not rerun the parts of the schedule, as for the baseline of --against")
	return try
}

// scheduleArgHelp describes the argument of commands that run a schedule.
const scheduleArgHelp = "a schedule file, - for standard input, or a schedule such as 'HangDisk(alpha/leader) for 30s'"

// exitStatusHelp explains the exit codes of run, try and replay.
const exitStatusHelp = "Exit status: 0 if no check failed, or only with known failures; 1 if one failed; 2 on a usage error; 3 if a run " +
	"could not be judged, or every run was skipped."

// schedulePlan reads the schedule in a command's argument and returns the plan that runs it. Flags override the schedule's settings.
func (rf *runFlags) schedulePlan(cmd *cobra.Command, c Catalogue, name, argument string) (*plan, schedule.Schedule, error) {
	if c.isScenario(argument) {
		return nil, schedule.Schedule{}, fmt.Errorf("%s is a scenario, not a schedule; use run in place of %s", argument, name)
	}

	client, err := rf.clientFlags.resolve(cmd)
	if err != nil {
		return nil, schedule.Schedule{}, err
	}
	if argument == keys.StandardInput && client.Program != nil && client.Program.Keys == keys.StandardInput {
		return nil, schedule.Schedule{}, errors.New("the schedule and --keys cannot both come from standard input; use --keys <(COMMAND)")
	}
	t, s, err := readSchedule(name, argument, cmd.InOrStdin())
	if err != nil {
		return nil, s, err
	}
	// The error is ignored because a program that the schedule names is never started from here, so its flags need not be valid.
	saved, _ := runner.ParseClient(c.savedManager(cmd.ErrOrStderr(), s.Run.Manager))
	flags := cmd.Flags()
	if saved.Program != nil && !flags.Changed("exec") && !flags.Changed("manager") && !client.HasFile() {
		// A schedule may come from someone else, so never run its commands without consent.
		return nil, s, fmt.Errorf("the schedule was made with a program, which runs only if you say so: %s",
			shell.Line(append(selfCommand(), t.words...)...)+" "+redact.HideFlags(s.Run.Manager))
	}
	chosen := flags.Changed("manager") || client.Program != nil
	if !chosen && saved.Name != "" {
		client = saved
	}
	rf.applySchedule(cmd, s)
	p, err := rf.plan(c, []runner.Client{client}, []run{t}, nil)
	if err != nil {
		return nil, s, err
	}
	switch out := cmd.ErrOrStderr(); {
	case !chosen && saved.Name != "":
		announceSaved(out, "the schedule", client)
	case client.HasFile() && !flags.Changed("file"):
		if s.Run.Manager != "" && s.Run.Manager != client.String() {
			fmt.Fprintf(out, "warning: the schedule was made with %s, but %s is tested\n", redact.HideArgs(saved.Args()),
				client.Program.File)
		}
		// Unless the user has typed the schedule, it may have come with someone else's stormwatch.yaml, so show that file's commands.
		// shrink always shows them.
		if name == "shrink" || !isInlineSchedule(argument) || t.displayName != scheduleName {
			announceCommands(out, client.Program)
		}
	default:
		if err := rf.clientFlags.announceFallback(cmd, c, client); err != nil {
			return nil, s, err
		}
	}
	warnIgnoredLengths(cmd.ErrOrStderr(), s)
	warnAboutProgram(cmd, client, c.clustersOf(p.tasks)...)
	// Protect the schedule's file from being overwritten. If the argument is the schedule itself, it matches no file and does no harm.
	p.inputs = append(p.inputs, argument)
	p.defaultManager = s.Run.Manager == "" && !chosen
	return p, s, nil
}

// warnIgnoredLengths prints a warning, once for each kind of fault, if a fault does not last as long as its step suggests.
func warnIgnoredLengths(out io.Writer, s schedule.Schedule) {
	end := s.End()
	warned := map[string]bool{}
	for _, step := range s.Steps {
		inject, ok := step.Action.(schedule.Inject)
		name := inject.Fault.Name()
		switch {
		case !ok || warned[name]:
			continue
		case inject.Fault.Once() && step.For > 0:
			advice := cmp.Or(lastingAlternatives[name], `remove "for"`)
			fmt.Fprintf(out, "warning: %s: %s ends by itself, so \"for\" does not make it last; %s\n", step, name, advice)
		case !inject.Fault.Once() && step.At == end:
			fmt.Fprintf(out, "warning: %s: the schedule ends then, so the fault is healed at once; add \"for\", or a later until\n", step)
		default:
			continue
		}
		warned[name] = true
	}
}

// lastingAlternatives holds advice for users who add "for" to a fault that ends by itself. The key is the fault's name.
var lastingAlternatives = map[string]string{
	"Restart":    "to keep the member down for that long, write Kill",
	"Defragment": "its second argument sets its length",
}

// scheduleName is the name of a scenario whose schedule did not come from a file.
const scheduleName = "schedule"

// readSchedule reads the schedule that an argument of a command means: standard input, a file, or the text itself.
func readSchedule(verb, argument string, stdin io.Reader) (run, schedule.Schedule, error) {
	name, written, again := scheduleName, argument, argument
	fromFile := false
	fail := func(err error) (run, schedule.Schedule, error) { return run{}, schedule.Schedule{}, err }
	if argument == "-" {
		read, err := text.Read(stdin)
		if err != nil {
			return fail(fmt.Errorf("read the schedule from standard input: %w", err))
		}
		// Standard input cannot be read twice, so the command that repeats the run contains the schedule's text.
		written, again = read, read
	} else if read, err := text.ReadFile(argument); err == nil {
		fromFile = true
		name, written = strings.TrimSuffix(filepath.Base(argument), filepath.Ext(argument)), read
	} else if !errors.Is(err, os.ErrNotExist) && !isInlineSchedule(argument) {
		return fail(fmt.Errorf("read the schedule: %w", err))
	}
	parsed, err := schedule.Parse(written)
	looksLikeSchedule := argument == "-" || isInlineSchedule(argument) || strings.HasPrefix(argument, "until ")
	switch {
	case err != nil && fromFile:
		return fail(fmt.Errorf("schedule %s: %w", argument, err))
	case err != nil && !looksLikeSchedule:
		return fail(fmt.Errorf("%q is neither a file nor a schedule; want a file, or a step such as "+
			"'HangDisk(alpha/leader) for 30s'", argument))
	case err != nil:
		return fail(fmt.Errorf("schedule: %w", err))
	}
	if err := parsed.CheckNotEmpty(); err != nil {
		return fail(err)
	}
	again = strings.Replace(again, parsed.Run.Manager, redact.HideFlags(parsed.Run.Manager), 1)
	return run{Spec: runner.Spec{Scenario: scheduleRef(parsed)}, displayName: name, words: []string{verb, again}}, parsed, nil
}

// scheduleRef returns the scenario for a schedule. It omits everything that does not affect the run, such as comments and the file name, so
// that the schedule replays exactly wherever it comes from.
func scheduleRef(s schedule.Schedule) runner.ScenarioRef {
	fails := s.Run.Fails
	s.About = nil
	s.Run = schedule.Run{}
	s.Within = harness.Limits{} // a run gets its limits from its spec
	// Only a schedule with a "fails" line may name a member that never exists. Keep that line if the schedule is invalid without it.
	if s.Check() != nil {
		s.Run.Fails = fails
	}
	return runner.ScenarioRef{Name: scheduleName, Schedule: s.String()}
}

// scheduleText returns the schedule of the run's result with the limits under which it is judged, or "" if the run has no schedule.
func (r run) scheduleText(result *harness.Result) string {
	text := cmp.Or(result.Schedule, r.Scenario.Schedule)
	if text == "" {
		return ""
	}
	s, _ := schedule.Parse(text) // cannot fail, since a Schedule has printed it
	s.Within = r.Within
	return s.String()
}

// isInlineSchedule reports whether an argument is a schedule and not the name of a file.
func isInlineSchedule(argument string) bool { return strings.ContainsAny(argument, "(;\n") }
