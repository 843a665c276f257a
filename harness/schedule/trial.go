package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/trap"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// The values of [Schedule.Trial].
const (
	atStartup    = "startup"
	whileRunning = "running"
)

// setTrialDefaults gives a trial without clusters one single-member cluster, and makes faults without a start time begin at once.
func (s *Schedule) setTrialDefaults() {
	if len(s.Clusters) == 0 {
		s.Clusters = []harness.Spec{{Name: "alpha", Members: 1}}
	}
	for i := range s.Steps {
		if s.Steps[i].At == defaultStart {
			s.Steps[i].At = 0
		}
	}
}

// checkTrial returns an error unless a trial has one or two faults that end by themselves.
func (s Schedule) checkTrial() error {
	switch {
	case s.Trial != atStartup && s.Trial != whileRunning:
		return fmt.Errorf("trial %s: want trial %s, or trial %s", s.Trial, atStartup, whileRunning)
	case len(s.Watch) > 0 || s.Until > 0:
		return errors.New("a trial ends when the client has recovered, on any member: remove watch and until")
	case len(s.Steps) == 0 || slices.ContainsFunc(s.Steps, isUnfitForTrial):
		return errors.New("a trial has one fault that ends by itself, without a time, such as RefuseRequest(alpha, 1, Put)")
	case len(s.Steps) > 1:
		return s.checkTwoFaults()
	}
	return nil
}

func isUnfitForTrial(step Step) bool {
	if step.At != 0 || step.For != 0 {
		return true
	}

	inject, ok := step.Action.(Inject)
	return !ok || !inject.Fault.Once()
}

// checkTwoFaults returns an error unless the second fault of a trial can hit the recovery from the first.
func (s Schedule) checkTwoFaults() error {
	switch {
	case len(s.Steps) > 2:
		return fmt.Errorf("the trial has %d faults: want one, or a second that hits the recovery from it", len(s.Steps))
	case s.Trial != whileRunning:
		return fmt.Errorf("a trial at startup has one fault: for two, write trial %s", whileRunning)
	case !slices.Contains(trial.FirstFaults, s.trialFault(0).Name()):
		return fmt.Errorf("%s: the first of two faults must be one of %s", s.trialFault(0), strings.Join(trial.FirstFaults, ", "))
	case !slices.Contains(trial.SecondFaults, s.trialFault(1).Name()):
		return fmt.Errorf("%s: the second fault must be one of %s", s.trialFault(1), strings.Join(trial.SecondFaults, ", "))
	}
	return nil
}

func (s Schedule) trialFault(i int) harness.Fault { return s.Steps[i].Action.(Inject).Fault }

// runTrial is the body of a trial.
func (s Schedule) runTrial(w *harness.World) {
	if err := s.checkTrial(); err != nil {
		w.Abort(err)
	}

	injectFirst := func() { w.Inject(s.trialFault(0)) }
	injectSecond := func() { w.Inject(s.trialFault(1)) }

	switch {
	case s.Trial == atStartup:
		injectFirst()
		w.StartManager()
	case len(s.Steps) == 1:
		w.StartManager()
		injectFirst()
	default:
		w.StartManager()
		trap.InjectPair((*cluster.Cluster)(w.Cluster(s.Steps[0].Action.Clusters()[0])), injectFirst, injectSecond)
	}
}
