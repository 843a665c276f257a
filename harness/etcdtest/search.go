package etcdtest

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/isolate"
)

// maxStalls is how many stalled runs end an exploration. Each keeps its etcd server in memory until the process exits.
const maxStalls = 50

const unreachedAdvice = "give the code etcd.Endpoints(), or use Start"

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
	countPass(outcome)
	queueFurther(outcome)
}

// search explores a body with a strategy.
func search(t *testing.T, body func(*testing.T, *Cluster), o Options, newStrategy func(Options) strategy) {
	t.Helper()
	requireVirtual(t, o)
	if isolate.Own != nil {
		e := exploration{parent: t, options: o, body: body, strategy: newStrategy(o)}
		e.serve(isolate.Own)
		return
	}
	if o.Isolate {
		requireOnlyIsolatedCall(t)
	}

	inOwnTest(t, func(own *testing.T) {
		own.Helper()
		var children *isolate.Pool
		if o.Isolate {
			children = isolate.NewPool(t, own)
			defer children.Close()
		}
		exploreSelected(own, func() *exploration {
			return &exploration{parent: t, name: own.Name(), options: o, body: body, strategy: newStrategy(o), children: children}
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
	children *isolate.Pool // nil without Options.Isolate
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

		o := e.try(t, run.name(), run)
		if e.passed == 0 {
			t.Skip("etcdtest: the first run was skipped or not selected, so nothing was explored")
		}
		run.queueFurther(o)
	}
	e.conclude(t)
}

// try runs a plan as a subtest. If it fails, the test ends.
func (e *exploration) try(t *testing.T, name string, run plannedRun) outcome {
	t.Helper()
	o := e.subtest(t, name, run)
	if !o.Failed {
		return o
	}

	if failed, ok := run.(faultRun); ok && o.Unsafe == "" {
		e.rejectSharedState(t, failed)
		for _, simpler := range failed.search.queue.Simpler(failed.plan) {
			if e.subtest(t, simpler.String(), failed.search.newRun(simpler)).Failed {
				t.Fatalf("etcdtest: one fault is enough to fail the test: begin with the run %s", simpler)
			}
		}
	}
	t.FailNow()
	return o
}

// rejectSharedState repeats the healthy run after a failure, and ends the test if it fails now.
func (e *exploration) rejectSharedState(t *testing.T, failed faultRun) {
	t.Helper()
	if e.passed == 0 {
		return
	}
	passed := t.Run("healthy-again", func(t *testing.T) {
		t.Helper()
		e.execute(t, failed.search.newRun(nil))
	})
	if passed {
		return
	}

	advice := "make all state in the body, or set Options.Isolate"
	if e.options.Isolate {
		advice = "even with Options.Isolate, runs share files and ports"
	}
	t.Fatalf("etcdtest: the healthy run passed at first, but fails when it is repeated, so %s may not be the cause. "+
		"The runs share state, or the test fails at random: %s", failed.name(), advice)
}
