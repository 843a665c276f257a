package etcdtest

import (
	"context"
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/isolate"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/promise"
)

// maxStalls is how many stalled runs end an exploration. Each keeps its etcd server in memory until the process exits.
const maxStalls = 50

// outOfTime is why a search stops shortly before the deadline of its test.
const outOfTime = "stopped by -timeout"

const unreachedAdvice = "give the code etcd.Endpoints(), or use Start"

// strategy chooses the runs of an exploration. It is what Explore and Chaos do not share.
type strategy interface {
	// parse returns the run with a name, and next the one that is due. Both return false if there is none.
	parse(name string) (plannedRun, bool)
	next() (plannedRun, bool)
	// limits lists what the runs have not covered. Without any, they have covered the scope.
	limits() []limit
	scope() string
	// unasked lists the faults that Options.With could add.
	unasked() []string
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
	begin := func(ctx context.Context) *exploration {
		return &exploration{ctx: ctx, parent: t, options: o, body: body, strategy: newStrategy(o), promise: promise.Of(t)}
	}
	if isolate.Own != nil {
		begin(context.Background()).serve(isolate.Own)
		return
	}
	if o.Isolate {
		requireOnlyIsolatedCall(t)
	}

	inOwnTest(t, func(own *testing.T) {
		own.Helper()
		ctx, cancel := beforeDeadline(t)
		defer cancel()
		var children *isolate.Pool
		if o.Isolate {
			children = isolate.NewPool(ctx, t, own)
			defer children.Wait()
		}
		exploreSelected(own, func() *exploration {
			e := begin(ctx)
			e.name = own.Name()
			e.children = children
			return e
		})
	})
}

// beforeDeadline returns a context that leaves a test the time to report, before Go ends it with nothing but stacks.
func beforeDeadline(t *testing.T) (context.Context, context.CancelFunc) {
	deadline, ok := t.Deadline()
	if !ok {
		return context.WithCancel(context.Background())
	}
	margin := min(time.Second/2+time.Until(deadline)/10, 5*time.Second)
	return context.WithDeadline(context.Background(), deadline.Add(-margin))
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
		if o := e.subtest(selected, selectedName, run); o.Failed {
			selected.FailNow()
		}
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
	failures
	ctx      context.Context // ends when the test is out of time
	parent   *testing.T      // the test that has called Explore or Chaos
	name     string          // of the test whose subtests the runs are
	options  Options
	body     func(*testing.T, *Cluster)
	strategy strategy
	children *isolate.Pool   // nil without Options.Isolate
	promise  *promise.Search // nil outside package contract
	idle     idleLines
	leaks    leaks
	runs     int
	stalled  int
}

// tryAll runs each plan as a subtest.
func (e *exploration) tryAll(t *testing.T) {
	t.Helper()
	for e.stalled < maxStalls && e.stop == "" {
		run, ok := e.strategy.next()
		if !ok {
			break
		}
		e.try(t, run)
	}
	if e.promise != nil && e.promise.Untested != "" && e.failed == 0 {
		t.Skip(e.promise.Untested)
	}
	e.conclude(t)
}

// try runs a plan as a subtest, and acts on its outcome. A failure ends the test, unless Chaos can go on.
func (e *exploration) try(t *testing.T, run plannedRun) {
	t.Helper()
	o := e.subtest(t, run.name(), run)
	failed, isChaos := run.(faultRun)
	switch {
	case o.Failed && isChaos && !run.isFirst():
		e.noteFailure(t, failed, o)
	case o.Failed:
		t.FailNow()
	case o.OutOfTime:
		e.stop = outOfTime
	case e.passed == 0:
		t.Skip("etcdtest: the first run was skipped or not selected, so nothing was explored")
	default:
		run.queueFurther(o)
	}
}
