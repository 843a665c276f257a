package etcdtest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/replay"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// selectedName is the name of the subtest for a run that the flag -run has named.
const selectedName = "selected"

// outcome is how a run has ended. It may come from another process, as JSON.
type outcome struct {
	Failed bool
	// OutOfTime means that the deadline of the test has cut it short.
	OutOfTime bool
	// Skip is why the run has tested nothing, and Stalled means that its clock has stopped.
	Skip    string
	Stalled bool
	// Unsafe is why no other run should follow it.
	Unsafe string

	Story     string
	PlanError string // why it could not follow its plan
	Faulted   bool
	Injected  bool     // the test has injected a fault
	Missed    []string // the injected faults that have not hit
	Chaos     chaos.Result
}

// subtest runs a plan as a subtest, and counts it.
func (e *exploration) subtest(t *testing.T, name string, run plannedRun) (o outcome) {
	t.Helper()
	e.runs++
	passed := t.Run(name, func(t *testing.T) {
		t.Helper()
		o = e.execute(t, run)
		if o.Stalled && e.children == nil {
			e.stalled++
		}

		switch {
		case o.Failed && maySimplify(run) && name != selectedName:
			t.Logf("this is run %d; more about it comes at the end, unless fewer faults fail the test too", e.runs)
		case o.Failed:
			t.Log(e.describeFailure(run, o))
		case o.OutOfTime:
			e.runs--
			t.Skip(outOfTime)
		case o.Skip != "":
			e.countSkip(run, o.Skip)
			t.Skip(o.Skip)
		default:
			e.countPass(run, o)
		}
	})
	if !passed {
		o.Failed = true
		e.failed++
	}
	return o
}

// maySimplify reports whether a failed run may have more faults than its failure needs.
func maySimplify(run plannedRun) bool {
	r, isChaos := run.(faultRun)
	return isChaos && len(r.plan) > 1
}

// execute calls the body once, and fails t if the run fails.
func (e *exploration) execute(t *testing.T, run plannedRun) (o outcome) {
	t.Helper()
	if e.ctx.Err() != nil {
		return outcome{OutOfTime: true}
	}
	if e.children != nil {
		o = e.runInChild(t, run.(faultRun))
	} else {
		o = e.runInBubble(t, run)
	}
	if e.promise != nil {
		return e.judgePromise(t, run, o)
	}
	return o
}

func (e *exploration) runInBubble(t *testing.T, run plannedRun) outcome {
	t.Helper()
	failedBefore := e.parent.Failed()
	b := &bubble{ctx: e.ctx, options: e.options, body: e.body, idle: &e.idle, leaks: &e.leaks}
	run.attach(b)
	if e.promise != nil {
		e.promise.Run = b.chaos
		e.promise.Disconnect = b.connections.disconnect
	}
	err := b.run(t)
	o := outcomeOf(run, b)

	if errors.Is(err, errOutOfTime) {
		e.parent.Logf("etcdtest: the run %s: %v", run.name(), err)
		return outcome{OutOfTime: true, Failed: t.Failed(), Story: run.Story()}
	}
	if e.parent.Failed() && !failedBefore && !t.Failed() {
		o.Unsafe = "it has failed the outer t, as a testify suite does, so later failures could not be told from passes"
		t.Fail()
	}
	if errors.Is(err, errSpin) {
		o.Unsafe = "its loop still runs, which Options.Isolate prevents"
	}
	if s, ok := errors.AsType[*stall](err); ok && !s.isDeadlock() {
		o.Stalled = true
		o.Skip = err.Error()
	} else if err != nil {
		t.Error(strings.Join(append([]string{err.Error()}, b.departures()...), "\n"))
	}

	if t.Failed() || e.options.Isolate || o.Chaos.Problem != "" { // it may still fail
		o.Story = run.Story()
	}
	switch first := run.isFirst(); {
	case t.Failed():
		if o.Injected {
			b.fixture.Load().logTimeline(t)
		}
	case b.skipped.Load():
		o.Skip = "the test called t.Skip"
	case e.promise != nil:
	case first && o.Skip != "":
		t.Errorf("nothing was tested: %s", o.Skip)
	case first && run.whyEmpty() != "":
		t.Error(run.whyEmpty())
	}
	o.Failed = t.Failed()
	return o
}

// outcomeOf returns what a run and its bubble have recorded.
func outcomeOf(run plannedRun, b *bubble) outcome {
	o := outcome{Faulted: run.Faulted()}
	if err := run.CheckPlan(); err != nil {
		o.PlanError = err.Error()
		o.Skip = o.PlanError
	}
	if f := b.fixture.Load(); f.hasInjected() {
		o.Injected = true
		o.Missed = f.missedFaults()
	}
	if b.chaos != nil {
		o.Chaos = b.chaos.Result()
	}
	return o
}

// describeFailure returns the story of the last run, and the command that repeats it.
func (e *exploration) describeFailure(run plannedRun, o outcome) string {
	again := shell.GoTest(e.name + "/" + run.name())
	if arguments, isPlain := strings.CutPrefix(again, "go test "); isPlain && replay.Built() { // it was built with -c
		again = "stormwatch test " + arguments
	}
	if !e.showsStory(run) {
		return "for its story: " + again
	}
	text := fmt.Sprintf("run %d failed:\n%s\nagain: %s", e.runs, o.Story, again)
	if o.PlanError != "" {
		text += "\nthat command may not repeat it, since " + o.PlanError
	}
	return text
}
