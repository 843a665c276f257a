package runner

import (
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
)

// maxRestarts limits how often a scenario is restarted in a new process after one of its trials has crashed. Each process may choose
// different trials, so without a limit the restarts might never end.
const maxRestarts = 100

// runPastCrashes is like runChild, but survives a crash in a trial of the first spec. It records the crash as that trial's verdict, and
// runs the scenario again in a new process, which skips that trial.
func (w Worker) runPastCrashes(ctx context.Context, specs []Spec, notify func(what string)) (childAnswers, error) {
	s := specs[0]
	restarts := ctx
	// The user's --limit covers all trials together, so it applies across the restarts.
	if s.Limit > 0 {
		var cancel context.CancelFunc
		restarts, cancel = context.WithTimeoutCause(ctx, s.Limit, &timeoutError{s.Limit})
		defer cancel()
	}

	answers, err := w.runChild(ctx, specs, notify)
	for range maxRestarts {
		crash, crashed := errors.AsType[*crashError](err)
		hasTrials := answers.checkpoint != nil && len(answers.results) == 0
		if !crashed || !hasTrials {
			break
		}

		switch {
		case answers.trial != "":
			crash.Verdict.Symptom = crash.Verdict.Evidence + describeFaults(answers.trial)
			crashes := map[string]record.Verdict{answers.trial: crash.Verdict}
			maps.Copy(crashes, s.Crashes)
			s.Crashes = crashes
		// Several trials were running, so it is unknown which one crashed. Run them one at a time to find out.
		case s.Workers > 1:
			s.Workers = 1
		default:
			return answers, err
		}
		answers, err = w.runChild(restarts, []Spec{s}, notify)
	}
	return answers, err
}

// describeFaults returns a line that explains each fault in a trial's schedule. It is for a crashed trial, whose record was lost with its
// process.
func describeFaults(schedule string) (lines string) {
	for _, d := range fault.All() {
		if strings.Contains(schedule, " "+d.Name+"(") {
			lines += "\nThe trial's fault was " + d.Name + ": " + strings.TrimPrefix(d.About, "in a trial, ") + "."
		}
	}
	return lines
}
