package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/search/shrink"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// isScenario reports whether an argument names a scenario. A file of that name takes precedence.
func (c Catalogue) isScenario(argument string) bool {
	if info, err := os.Stat(argument); err == nil && !info.IsDir() {
		return false
	}

	return slices.Contains(c.scenarioNames(), argument)
}

// shrinkScenario runs a scenario once, and shrinks the steps of that run.
func (f *shrinkFlags) shrinkScenario(cmd *cobra.Command, c Catalogue, name string) error {
	scenario, err := c.scenario(name)
	if err != nil {
		return err
	}

	client, err := f.clientFlags.resolve(cmd)
	if err != nil {
		return err
	}

	tasks := []run{{Spec: runner.Spec{Scenario: runner.ScenarioRef{Name: name}}}}
	p, err := f.plan(c, []runner.Client{client}, tasks, nil)
	if err != nil {
		return err
	}

	again := rerunCommand(p.runAt(p.engines[0], 0).Spec, "run", name)
	if scenario.Trials != nil {
		return fmt.Errorf("each trial of %s is minimal, so there is nothing to shrink; this prints those that fail: %s", name, again)
	}

	if err := f.clientFlags.announceFallback(cmd, c, client); err != nil {
		return err
	}
	if client.HasFile() && !cmd.Flags().Changed("file") {
		announceCommands(cmd.ErrOrStderr(), client.Program)
	}
	warnAboutProgram(cmd, client, c.clustersOf(tasks)...)

	notReproduced := fmt.Errorf("%s fails, but its steps as a schedule do not reproduce that; read its timeline instead: %s --transcript",
		name, again)

	err = f.shrink(cmd, c, p, func(spec runner.Spec) (schedule.Schedule, error) {
		r := p.worker.Run(cmd.Context(), spec)
		if err := f.checkShrinkable(c, r); err != nil {
			return schedule.Schedule{}, err
		}
		f.check = cmp.Or(f.check, r.FailedChecks()[0])
		// A crash takes the record with it, so the schedule below has no steps. It reproduces only a crash that needs no fault.
		if len(r.Record.Leaders) == 0 {
			notReproduced = fmt.Errorf("%s fails, but the client ended the run's process, so the steps of the run are lost; "+
				"write the scenario's faults as a schedule, and shrink that", name)
		}

		s, err := shrink.FromRecord(scenario.Clusters, r.Record)
		if err != nil {
			return s, fmt.Errorf("%w\n%w", err, notReproduced)
		}

		return s, nil
	})
	if _, passes := errors.AsType[*shrink.DoesNotFailError](err); passes {
		return notReproduced
	}

	return err
}

// checkShrinkable returns an error unless the run r has failed. With --oracle, it must have failed that check.
func (f *shrinkFlags) checkShrinkable(c Catalogue, r *harness.Result) error {
	switch {
	case r.Usage:
		return errors.New(r.Cause)
	case r.Outcome == record.NotJudged:
		return incompleteError{fmt.Errorf("%s was not judged: %s", r.Scenario, r.Cause)}
	case r.Outcome == record.Skipped:
		return fmt.Errorf("%s is skipped for %s: %s", r.Scenario, r.Manager, r.Cause)
	case r.Outcome == record.Passed:
		return fmt.Errorf("%s passes %s with seed %d: there is nothing to shrink%s",
			r.Manager, r.Scenario, r.Seed, c.shrinkHint(r.Scenario))
	case f.check != "" && !slices.Contains(r.FailedChecks(), f.check):
		return fmt.Errorf("--oracle %s: want a check that %s fails, such as %s", f.check, r.Scenario, r.FailedChecks()[0])
	}

	return nil
}

// shrinkHint suggests a manager that is known to fail a scenario. It is empty if the catalogue has none.
func (c Catalogue) shrinkHint(scenario string) string {
	for _, m := range c.Candidates {
		if m.Proof == scenario {
			words := append(selfCommand(), "shrink", scenario, "--manager", m.Name)
			return "; to see a manager fail it: " + shell.Line(words...)
		}
	}

	return ""
}
