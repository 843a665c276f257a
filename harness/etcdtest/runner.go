package etcdtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/isolate"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/harness/replay"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// runner makes the runs of a search, each as a subtest.
type runner struct {
	options     Options
	body        func(*testing.T, *Cluster, search.Controls)
	newStrategy func() search.Strategy
	promise     *search.Promise // nil outside package contract
	spins       *[]string       // the functions in which runs have looped without a pause
	profile     *chaos.Profile

	ctx       context.Context // ends when the test is out of time
	parent    *testing.T      // the test that has called Explore or Chaos
	name      string          // of the test whose subtests the runs are
	children  *isolate.Pool   // nil without Options.Isolate
	idle      idleLines
	leaks     leaks
	announced bool
}

func withoutControls(body func(*testing.T, *Cluster)) func(*testing.T, *Cluster, search.Controls) {
	return func(t *testing.T, etcd *Cluster, _ search.Controls) { body(t, etcd) }
}

// subtest makes a run as a subtest, whose result follows from the run's status.
func (r *runner) subtest(t *testing.T, a search.Attempt) (o search.Outcome) {
	if r.promise != nil && a.Number > 1 && !r.promise.Yield() {
		return search.Outcome{Status: search.OutOfTime}
	}
	passed := t.Run(a.Name, func(t *testing.T) {
		o.Status = search.Failed // in case the subtest ends early
		if r.promise != nil {
			o = r.executeForPromise(t, a)
		} else {
			o = r.execute(t, a)
		}
		o.Again = r.command(a.Run)

		switch o.Status {
		case search.Failed:
			if r.promise != nil && !t.Failed() && r.promise.IsKnown(o.Chaos.Problem) {
				o.Again += " -v" // or it would show only a pass
				logRun(t, "a known failure: %s", o.Chaos.Problem.Text)
				t.SkipNow()
			}
			t.Fail()
			r.logFailure(t, a, o)
		case search.OutOfTime:
			t.SkipNow()
		case search.Skipped, search.Excused:
			logRun(t, "%s", o.Reason)
			t.SkipNow()
		}
	})
	if !passed && o.Status == search.Passed {
		o.Status = search.Failed // the race detector fails a test after its function has returned
	}
	return o
}

// logRun is t.Logf without a line of code, which would be one of the search's.
func logRun(t *testing.T, format string, args ...any) {
	fmt.Fprintln(t.Output(), strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "\n    "))
}

func failRun(t *testing.T, format string, args ...any) {
	logRun(t, format, args...)
	t.Fail()
}

// execute calls the body once.
func (r *runner) execute(t *testing.T, a search.Attempt) (o search.Outcome) {
	switch {
	case r.ctx.Err() != nil:
		return search.Outcome{Status: search.OutOfTime}
	case r.children != nil:
		o = r.runInChild(t, a)
	default:
		silenceClients(t, r.isSingle(a))
		o = r.runInBubble(t, a.Run)
	}
	*r.spins = append(*r.spins, o.Spin...)
	return o
}

// isSingle reports whether the user has asked for just this run, and so wants its whole log.
func (r *runner) isSingle(a search.Attempt) bool {
	_, isChaos := a.Run.(search.FaultRun)
	isOnlyRun := isChaos && r.options.NoFaults && r.promise == nil
	return isOnlyRun || a.Name == selectedName
}

// silenceClients turns off clientv3's default logger for a run of a search, unless the user has chosen its level. Where runs repeat
// exactly, a single one must not differ from those.
func silenceClients(t *testing.T, single bool) {
	const variable = "ETCD_CLIENT_DEBUG"
	if os.Getenv(variable) == "" && (!single || replay.Built()) {
		t.Setenv(variable, "panic")
	}
}

// logFailure prints the story of a failed run, unless its search may find a simpler one or leaves the stories to package contract.
func (r *runner) logFailure(t *testing.T, a search.Attempt, o search.Outcome) {
	_, isChaos := a.Run.(search.FaultRun)
	goesOn := isChaos && !a.Run.IsFirst() && a.Name != selectedName
	mayCrash := goesOn && !r.options.Isolate
	isInSuite := r.promise != nil && a.Name != selectedName
	if mayCrash || isInSuite {
		r.announce(t)
	}

	switch {
	case r.promise != nil, a.Number == 0:
	case goesOn && a.Run.Faults() > 1:
		logRun(t, "this is run %d; more about it comes at the end, unless fewer faults fail the test too", a.Number)
	default:
		logRun(t, "%s", search.Story(a, o))
	}
}

// announce names the first failure at once. Without -v, Go holds back a test's log, and a later run may crash the process.
func (r *runner) announce(t *testing.T) {
	if !r.announced && !testing.Verbose() {
		fmt.Printf("etcdtest: %s has failed; its story follows after the search, or at once with -failfast\n", t.Name())
	}
	r.announced = true
}

// command returns the command that repeats a run.
func (r *runner) command(run search.Run) string {
	command := shell.GoTest(r.name + "/" + run.Name())
	if arguments, isPlain := strings.CutPrefix(command, "go test "); isPlain && replay.Built() { // it was built with -c
		return "stormwatch test " + arguments
	}
	return command
}

// runInBubble calls the body in this process. It fails t if the run fails, except for a problem that the body has only noted.
func (r *runner) runInBubble(t *testing.T, run search.Run) search.Outcome {
	failedBefore := r.parent.Failed()
	b := r.newBubble(run)
	err := b.run(t)
	o := outcomeOf(run, b)

	if errors.Is(err, errOutOfTime) {
		logRun(r.parent, "etcdtest: the run %s: %v", run.Name(), err)
	} else if err != nil {
		r.noteAbandoned(t, b, err, &o)
	}
	if r.parent.Failed() && !failedBefore && !t.Failed() {
		o.Unsafe = "it has failed the outer t, as a testify suite does, so later failures could not be told from passes"
		t.Fail()
	}
	if b.skipped.Load() {
		o.Reason = "the test called t.Skip"
	}
	if t.Failed() && o.Injected {
		b.fixture.Load().logTimeline(t)
	}

	switch {
	case t.Failed(), o.Chaos.Problem.Text != "":
		o.Status = search.Failed
	case errors.Is(err, errOutOfTime):
		o.Status = search.OutOfTime
	case run.IsFirst() && r.promise == nil && !b.skipped.Load() && o.Reason != "":
		failRun(t, "nothing was tested: %s", o.Reason)
		o.Status = search.Failed
	case o.Reason != "":
		o.Status = search.Skipped
	case run.IsFirst() && r.promise == nil && run.WhyEmpty() != "":
		failRun(t, "%s", run.WhyEmpty())
		o.Status = search.Failed
	default:
		o.Status = search.Passed
	}
	if o.Status == search.Failed || r.options.Isolate { // its process may still fail
		o.Story = run.Story()
	}
	return o
}

func (r *runner) newBubble(run search.Run) *bubble {
	b := &bubble{ctx: r.ctx, options: r.options, idle: &r.idle, leaks: &r.leaks, spins: *r.spins}
	switch run := run.(type) {
	case search.FaultRun:
		b.chaos = run.Run
	case search.OrderRun:
		b.explored = run.Run
	}
	b.scripted = r.promise != nil
	b.slowTicks = b.scripted && (r.options.Members == 1 || !r.promise.NeedsHeartbeats)
	profile := *r.profile
	b.body = func(t *testing.T, etcd *Cluster) {
		r.body(t, etcd, search.Controls{Chaos: b.chaos, Profile: profile, Disconnect: b.connections.disconnect})
	}
	return b
}

// outcomeOf returns what a run and its bubble have recorded, without a status.
func outcomeOf(run search.Run, b *bubble) search.Outcome {
	o := search.Outcome{Faulted: run.Faulted()}
	if b.chaos != nil {
		o.Chaos = b.chaos.Result()
		o.Reason = o.Chaos.Skip
	}
	if err := run.CheckPlan(); err != nil {
		o.PlanError = err.Error()
		o.Reason = o.PlanError
	}
	if f := b.fixture.Load(); f.hasInjected() {
		o.Injected = true
		o.Missed = f.missedFaults()
	}
	return o
}

// noteAbandoned decides what it means that a bubble could not end: the run has failed, has a problem, or was not tested.
func (r *runner) noteAbandoned(t *testing.T, b *bubble, err error, o *search.Outcome) {
	stopped, stalls := errors.AsType[*stall](err)
	if stalls && !stopped.isDeadlock() {
		o.Stalled = true
		o.Reason = err.Error()
		return
	}

	s, spins := errors.AsType[*spin](err)
	if spins {
		o.Unsafe = "its loop still runs, which Options.Isolate prevents"
		o.Spin = s.functions
	}
	switch {
	case r.promise == nil, !spins && !stalls:
		failRun(t, "%s", strings.Join(append([]string{err.Error()}, b.departures()...), "\n"))
	case o.Chaos.Problem.Text != "": // the promise was broken before
	case stalls:
		o.Chaos.Problem = chaos.Problem{Check: chaos.Deadlock, Text: err.Error()}
	case s.killed:
		o.Reason = "a process that has exited still runs a loop here, since Go cannot end its goroutines\n" + s.places
	default:
		o.Chaos.Problem = chaos.Problem{Check: chaos.BusyLoop, Text: err.Error()}
	}
}
