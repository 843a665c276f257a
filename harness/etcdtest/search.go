package etcdtest

import (
	"errors"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/internal/shell"
)

// maxStalls is how many stalled runs end an exploration. Each keeps its etcd server in memory until the process exits.
const maxStalls = 50

const unreachedAdvice = "give the code etcd.Endpoints() and no dialer of its own, or use Start"

// strategy chooses the runs of an exploration. It is what Explore and Chaos do not share.
type strategy interface {
	// parse returns the run with a name, and next the one that is due. Both return false if there is none.
	parse(name string) (plannedRun, bool)
	next() (plannedRun, bool)
	// limits lists what the runs have not covered. Without any, they have covered the scope.
	limits() []limit
	scope() string
	// check returns an error if the runs have passed without testing anything.
	check() error
}

// plannedRun is one run of a strategy.
type plannedRun interface {
	name() string
	isFirst() bool
	plansFault() bool
	attach(*bubble)

	// The other methods are for a run that has ended.

	Story() string
	Faulted() bool
	// CheckPlan returns an error if the run could not follow its plan.
	CheckPlan() error
	// whyEmpty returns "" unless the run has had nothing to vary.
	whyEmpty() string
	countPass()
	queueFurther()
}

// reducible is a failed run that may have more faults than its failure needs.
type reducible interface{ simpler() []plannedRun }

// search explores a body with a strategy.
func search(t *testing.T, body func(*testing.T, *Cluster), o Options, newStrategy func(Options) strategy) {
	t.Helper()
	requireVirtual(t, o)
	inOwnTest(t, func(own *testing.T) {
		own.Helper()
		exploreSelected(own, func() *exploration {
			return &exploration{parent: t, name: own.Name(), options: o, body: body, strategy: newStrategy(o)}
		})
	})
}

// exploreSelected tries the run that the flag -run names, if any, and then all runs.
func exploreSelected(t *testing.T, begin func() *exploration) {
	t.Helper()
	e := begin()
	run, ok := selectedRun(e.strategy, t.Name())
	if !ok {
		e.tryAll(t)
		return
	}

	// The flag lets only this subtest run, but all that are below it.
	passed := t.Run(run.name(), func(selected *testing.T) {
		selected.Helper()
		e.try(selected, "selected", run)
		selected.Logf("the run %s does not fail, so all runs follow", run.name())
		begin().tryAll(selected)
	})
	if !passed {
		t.FailNow()
	}
}

// exploration is one search through the runs of a body.
type exploration struct {
	coverage
	parent   *testing.T // the test that has called Explore or Chaos
	name     string     // of the test whose subtests the runs are
	options  Options
	body     func(*testing.T, *Cluster)
	strategy strategy
	idle     idleLines
	leaks    leaks
	runs     int
	stalled  int
}

// tryAll runs each plan as a subtest, until one fails.
func (e *exploration) tryAll(t *testing.T) {
	t.Helper()
	for e.stalled < maxStalls {
		run, ok := e.strategy.next()
		if !ok {
			break
		}

		e.try(t, run.name(), run)
		if e.passed == 0 {
			t.Skip("etcdtest: the first run was skipped or not selected, so nothing was explored")
		}
		run.queueFurther()
	}
	e.conclude(t)
}

// try runs a plan as a subtest. If it fails, the test ends.
func (e *exploration) try(t *testing.T, name string, run plannedRun) {
	t.Helper()
	if e.passes(t, name, run) {
		return
	}
	if failed, ok := run.(reducible); ok {
		for _, simpler := range failed.simpler() {
			if !e.passes(t, simpler.name(), simpler) {
				t.Fatalf("etcdtest: one fault is enough to fail the test: begin with the run %s", simpler.name())
			}
		}
	}
	t.FailNow()
}

func (e *exploration) passes(t *testing.T, name string, run plannedRun) bool {
	t.Helper()
	e.runs++
	return t.Run(name, func(t *testing.T) {
		t.Helper()
		e.test(t, run)
	})
}

// test is the subtest of one run.
func (e *exploration) test(t *testing.T, run plannedRun) {
	t.Helper()
	failedBefore := e.parent.Failed()
	b := &bubble{options: e.options, body: e.body, idle: &e.idle, leaks: &e.leaks}
	run.attach(b)
	err := b.run(t)
	if e.parent.Failed() && !failedBefore { // the assertions of a testify suite use the outer t
		t.Fail()
	}

	var untested error
	if s, ok := errors.AsType[*stall](err); ok && !s.isDeadlock() {
		e.stalled++
		untested = err
	} else if err != nil {
		t.Error(strings.Join(append([]string{err.Error()}, b.departures()...), "\n"))
	} else {
		untested = run.CheckPlan()
	}

	switch first := run.isFirst(); {
	case t.Failed():
		e.logFailure(t, run, b)
	case b.skipped.Load():
		e.countSkip(run, errors.New("the test called t.Skip"))
		t.SkipNow()
	case untested != nil && first:
		t.Errorf("nothing was tested: %v", untested)
	case untested != nil:
		e.countSkip(run, untested)
		t.Skip(untested)
	case first && run.whyEmpty() != "":
		t.Error(run.whyEmpty())
	default:
		e.countPass(run, b.fixture.Load())
	}
}

func (e *exploration) logFailure(t *testing.T, run plannedRun, b *bubble) {
	t.Helper()
	if f := b.fixture.Load(); f.hasInjected() {
		f.logTimeline(t)
	}
	t.Logf("run %d failed:\n%s\nagain: %s", e.runs, run.Story(), shell.GoTest(e.name+"/"+run.name()))
	if err := run.CheckPlan(); err != nil {
		t.Logf("that command may not repeat it, since %v", err)
	}
}
