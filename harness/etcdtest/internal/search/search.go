// Package search has the loop that Explore, Chaos and package contract share. It takes runs from a [Strategy], passes each to a function of
// the caller, and collects the outcomes in a [Report]. Begin with [Search.All].
//
//	Strategy ──► Run ──► the caller's function ──► Outcome ──► Report
//	    ▲                                             │
//	    └─────────────── further runs ────────────────┘
//
// The package does not depend on how a run is made. Its callers print the report, and decide what fails the test.
//
// Package etcdtest makes each run (runner.go) in a harness.BareWorld, which has no manager, workload or checks (harness/gotests_bare.go).
// gRPC's global dial options connect any client to the simulated cluster by its endpoints alone (harness/virtual/network.go), and add the
// interceptors of package explore or chaos. An Outcome is plain data, so it can come from another process (see [Pool]).
package search

import "fmt"

const (
	// maxStalls is how many stalled or deadlocked runs end a search. Each keeps its etcd server in memory until the process exits.
	maxStalls = 50
	// maxGroups is how many groups of failures end a search.
	maxGroups = 8
	// maxSimpler limits how many runs are made, after a failure with several faults, to see whether the last fault alone is enough.
	maxSimpler = 30
)

// Strategy chooses the runs of a search. Explore and Chaos each have their own.
type Strategy interface {
	// Parse returns the run with a name, or false if there is none.
	Parse(name string) (Run, bool)
	// next returns the next run to make, or false if there is none.
	next() (Run, bool)
	// describe adds to a report what the runs have covered.
	describe(*Report)
}

// Run is a [FaultRun] or an [OrderRun].
type Run interface {
	Name() string
	IsFirst() bool
	// Faults returns the number of faults in its plan.
	Faults() int

	// The other methods are for a run that has ended.

	Story() string
	Faulted() bool
	// CheckPlan returns an error if the run could not follow its plan.
	CheckPlan() error
	// WhyEmpty returns an error message if the run made no request that the search could vary, and otherwise "".
	WhyEmpty() string
	countPass(Outcome)
	queueFurther(Outcome)
}

// Attempt is the search's request to make one run.
type Attempt struct {
	Run Run
	// Name is the name of the subtest. It is the run's own name, except for a repeated or selected run.
	Name string
	// Number counts the runs from 1. It is zero for a repetition.
	Number int
}

// Search is one search. It can be used only once, by calling either All or One.
type Search struct {
	Strategy Strategy
	Execute  func(Attempt) Outcome
	// FailFast reports whether the search should stop after a failed run. It may be nil.
	FailFast func() bool
	// Isolated means that each run has a process of its own. IsolateOption is the name of that option.
	Isolated      bool
	IsolateOption string

	report    Report
	filtered  int
	deadlocks int
	injected  bool     // the test has injected a fault
	missed    []string // the faults of Cluster.Inject that have taken effect in no run
}

// All makes the runs of the strategy.
func (s *Search) All() Report {
	for s.report.End == Complete {
		run, ok := s.Strategy.next()
		if !ok {
			break
		}
		s.try(run)
	}

	s.addLimits()
	s.Strategy.describe(&s.report)
	for _, fault := range s.missed {
		s.report.Limits = append(s.report.Limits, Limit{Text: fault, Advice: MissedAdvice})
	}
	s.report.checkFaults()
	return s.report
}

// One makes only the given run, as a subtest with the given name.
func (s *Search) One(run Run, name string) Report {
	s.report.Selected = true
	if o := s.attempt(run, name); o.Status == Failed {
		s.stop(FirstFailure, "")
	}
	return s.report
}

// attempt makes a run, and counts it.
func (s *Search) attempt(run Run, name string) Outcome {
	a := Attempt{Run: run, Name: name, Number: s.report.Runs + 1}
	o := s.Execute(a)
	s.count(a, o)
	return o
}

// try makes a run, and decides how the search goes on.
func (s *Search) try(run Run) {
	o := s.attempt(run, run.Name())
	faultRun, isChaos := run.(FaultRun)
	switch {
	case o.Status == OutOfTime:
		s.stop(Deadline, "stopped by -timeout")
	case o.Status == Failed && (run.IsFirst() || !isChaos):
		s.stop(FirstFailure, "")
	case o.Status != Passed && run.IsFirst():
		s.stop(NoStart, "")
	case o.Status == Failed:
		s.goOnAfter(faultRun, o)
	case o.Status != Excused:
		run.queueFurther(o)
	}

	if o.Unsafe != "" {
		s.report.Unsafe = o.Unsafe
		s.stop(Cut, fmt.Sprintf("stopped after %s, since %s", run.Name(), o.Unsafe))
	}
	if s.report.Stalled+s.deadlocks >= maxStalls && !s.Isolated {
		s.stop(Cut, fmt.Sprintf("cut short after the clock had stopped in %d", maxStalls))
	}
}

// stop ends the search, unless it has ended. why may be empty.
func (s *Search) stop(end End, why string) {
	if s.report.End != Complete {
		return
	}
	s.report.End = end
	if why != "" {
		s.report.Limits = append(s.report.Limits, Limit{Text: why})
	}
}

// goOnAfter prepares the search to continue after a failed run. It leaves out similar runs, checks that the run without faults still
// passes, and tries the last fault alone.
func (s *Search) goOnAfter(failed FaultRun, o Outcome) {
	queue := &failed.strategy.queue
	if !o.Unpruned {
		s.report.Failures[len(s.report.Failures)-1].Group = queue.Fail(failed.plan)
	}
	if o.Unsafe != "" {
		return
	}
	if s.FailFast != nil && s.FailFast() {
		why := "stopped by -failfast, without checking whether the runs share state"
		if !s.Isolated {
			why += ", which " + s.IsolateOption + " prevents"
		}
		s.stop(Cut, why)
		return
	}

	s.repeatHealthy(failed)
	if o.Unpruned {
		return
	}
	for range maxSimpler {
		plan, ok := queue.PopSimpler(failed.plan)
		if !ok || s.report.End != Complete {
			break
		}
		s.try(failed.strategy.newRun(plan))
	}
	if len(queue.Failures) >= maxGroups {
		s.stop(Cut, fmt.Sprintf("stopped after %d groups", maxGroups))
	}
}

// repeatHealthy repeats the run without faults, and ends the search if that now fails. The runs then share state or fail at random, so the
// faults may not be the cause.
func (s *Search) repeatHealthy(failed FaultRun) {
	again := s.Execute(Attempt{Run: failed.strategy.newRun(nil), Name: "healthy-again"})
	if again.Status != Failed {
		return
	}

	advice := "make all state in the body, or set " + s.IsolateOption
	if s.Isolated {
		advice = "even with " + s.IsolateOption + ", runs share files and ports"
	}
	s.stop(Cut, "")
	s.report.Unsafe = again.Unsafe
	s.report.Err = fmt.Errorf("the healthy run passed at first, but fails when it is repeated, so %s may not be the cause. "+
		"The runs share state, or the test fails at random: %s", failed.Name(), advice)
}
