// Package search is the loop of Explore, Chaos and package contract. It takes a function that makes a run, and returns data:
//
//	Strategy ──► Run ──► the caller's function ──► Outcome ──► Report
//	    ▲                                             │
//	    └─────────────── further runs ────────────────┘
//
// It knows neither etcd nor the test. Its callers print the report, and decide what fails.
//
// Package etcdtest makes each run (runner.go) in a World without a manager, a workload or checks (harness/gotests_bare.go). gRPC's
// global dial options lead a client that has only endpoints to its cluster (harness/virtual/network.go), and add the interceptor of package
// explore or chaos. An Outcome is plain data, so it can come from another process (package isolate).
package search

import "fmt"

const (
	// maxStalls is how many stalled or deadlocked runs end a search. Each keeps its etcd server in memory until the process exits.
	maxStalls = 50
	// maxGroups is how many groups of failures end it.
	maxGroups = 8
	// maxSimpler bounds the runs with one fault that follow a failure with several.
	maxSimpler = 30
)

// Strategy chooses the runs of a search. It is what Explore and Chaos do not share.
type Strategy interface {
	// Parse returns the run with a name, or false if there is none.
	Parse(name string) (Run, bool)
	// next returns the run that is due, or false if there is none.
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
	// WhyEmpty returns "" unless the run has had nothing to vary.
	WhyEmpty() string
	countPass(Outcome)
	queueFurther(Outcome)
}

// Attempt is a run, as a search asks for it.
type Attempt struct {
	Run Run
	// Name differs from that of the run if the search repeats it.
	Name string
	// Number counts the runs from 1. It is zero for a repetition.
	Number int
}

// Search is one search. Each of its methods uses it up.
type Search struct {
	Strategy Strategy
	Execute  func(Attempt) Outcome
	// FailFast reports whether to end it at a failure. It may be nil.
	FailFast func() bool
	// Isolated means that each run has a process of its own. IsolateOption is the name of that option.
	Isolated      bool
	IsolateOption string

	report    Report
	filtered  int
	deadlocks int
	injected  bool     // the test has injected a fault
	missed    []string // the injected faults that have hit in no run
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
		s.report.Limits = append(s.report.Limits, Limit{fault, MissedAdvice})
	}
	s.report.checkFaults()
	return s.report
}

// One makes only one run, under another name.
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

// goOnAfter leaves out the runs that are like a failed one, and looks for a simpler one.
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

// repeatHealthy ends the search if the healthy run fails now.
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
