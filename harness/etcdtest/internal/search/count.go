package search

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// MissedAdvice is the advice for a fault of Cluster.Inject that never took effect.
const MissedAdvice = "inject it before a request that it matches, or while its target exists, or remove it"

// Tally counts runs, and keeps an example from the first.
type Tally struct {
	Runs    int
	Example string
}

func (t *Tally) add(example string) {
	t.Runs++
	t.Example = cmp.Or(t.Example, example)
}

// count adds a run to the report.
func (s *Search) count(a Attempt, o Outcome) {
	r := &s.report
	for _, v := range o.Chaos.Violations {
		r.Violations = append(r.Violations, newViolation(a, o, v))
	}
	r.Remarks = append(r.Remarks, o.Chaos.Remarks...)
	if o.Status == OutOfTime {
		return
	}
	r.Runs++
	isSkippedForLoop := o.Spinning && o.Status == Skipped
	if o.Stalled || isSkippedForLoop {
		r.Stalled++
	}
	if o.Chaos.Problem.Check == chaos.Deadlock {
		s.deadlocks++
	}
	r.addWaived(o.Chaos.Waived...)

	switch o.Status {
	case Filtered:
		s.filtered++
	case Passed:
		s.countPass(a.Run, o)
	case Failed, Excused:
		r.Failures = append(r.Failures, newFailure(a, o))
	case Skipped:
		example := a.Run.Name() + ": " + o.Reason
		r.Skipped.add(example)
		r.NeedsSettings = r.NeedsSettings || o.NeedsSettings
		if o.Advice != "" && !HasAdvice(r.Advice, o.Advice) {
			r.Advice = append(r.Advice, o.Advice)
		}
		if a.Run.Faults() > 0 {
			r.skippedFaults.add(example)
		}
	}
}

func (s *Search) countPass(run Run, o Outcome) {
	s.report.Passed++
	if o.Faulted {
		s.report.Faulted++
	}
	run.countPass(o)
	if !o.Injected {
		return
	}

	if s.injected {
		o.Missed = slices.DeleteFunc(o.Missed, func(fault string) bool { return !slices.Contains(s.missed, fault) })
	}
	s.injected = true
	s.missed = o.Missed
}

// addLimits adds to the report's limits how many runs were skipped, excused, or left out by a flag.
func (s *Search) addLimits() {
	r := &s.report
	if r.Skipped.Runs > 0 {
		advice := "a skipped run is not tested; the first was " + r.Skipped.Example
		r.Limits = append(r.Limits, Limit{Text: fmt.Sprintf("%d more skipped", r.Skipped.Runs), Advice: advice})
	}
	if excused := len(r.Failures) - r.Failed(); excused > 0 {
		r.Limits = append(r.Limits, Limit{Text: fmt.Sprintf("%d more failed for the flaw of another promise", excused)})
	}
	if s.filtered > 0 {
		r.Limits = append(r.Limits, Limit{Text: fmt.Sprintf("%d more left out by -run or -skip", s.filtered)})
	}
}
