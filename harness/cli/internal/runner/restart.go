package runner

import (
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
)

// maxRestarts is how many new processes a series gets for trials that crash. Its trials might have other schedules in each.
const maxRestarts = 100

// runPastCrashes is runChild, but a trial of the first spec that ends the process gets that verdict, and a new process runs the others.
func (w Worker) runPastCrashes(ctx context.Context, specs []Spec, notify func(what string)) (childAnswers, error) {
	s := specs[0]
	restarts := ctx
	if s.Limit > 0 { // the user's limit is for the whole series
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
		case s.Workers > 1: // several trials were running
			s.Workers = 1
		default:
			return answers, err
		}
		answers, err = w.runChild(restarts, []Spec{s}, notify)
	}
	return answers, err
}

// describeFaults returns a line for each fault in a trial's schedule. The record of what it hit has ended with the process.
func describeFaults(schedule string) (lines string) {
	for _, d := range fault.All() {
		if strings.Contains(schedule, " "+d.Name+"(") {
			lines += "\nThe trial's fault was " + d.Name + ": " + strings.TrimPrefix(d.About, "in a trial, ") + "."
		}
	}
	return lines
}
