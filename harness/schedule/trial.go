package schedule

import (
	"errors"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
)

// The values of [Schedule.Trial].
const (
	atStartup    = "startup"
	whileRunning = "running"
)

// setTrialDefaults gives a trial one member, and lets its fault begin at once.
func (s *Schedule) setTrialDefaults() {
	if len(s.Clusters) == 0 {
		s.Clusters = []harness.Spec{{Name: "alpha", Members: 1}}
	}
	if len(s.Steps) == 1 && s.Steps[0].At == defaultStart {
		s.Steps[0].At = 0
	}
}

// checkTrial returns an error unless the schedule is no trial, or has one fault that ends by itself.
func (s Schedule) checkTrial() error {
	switch {
	case s.Trial == "":
		return nil
	case s.Trial != atStartup && s.Trial != whileRunning:
		return fmt.Errorf("trial %s: want trial %s, or trial %s", s.Trial, atStartup, whileRunning)
	case len(s.Watch) > 0 || s.Until > 0:
		return errors.New("a trial ends when the client has recovered, on any member: remove watch and until")
	case len(s.Steps) == 1 && s.Steps[0].At == 0 && s.Steps[0].For == 0:
		if inject, ok := s.Steps[0].Action.(Inject); ok && inject.Fault.Once() {
			return nil
		}
	}
	return errors.New("a trial has one fault that ends by itself, without a time, such as RefuseRequest(alpha, 1, Put)")
}

// runTrial is the body of a trial.
func (s Schedule) runTrial(w *harness.World) {
	if err := s.checkTrial(); err != nil {
		w.Abort(err)
	}
	if s.Trial == whileRunning {
		w.StartManager()
	}
	w.Inject(s.Steps[0].Action.(Inject).Fault)
	if s.Trial == atStartup {
		w.StartManager()
	}
}
