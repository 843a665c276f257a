package etcdtest

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/isolate"
)

// isolatedTests has the running tests that have called Chaos with Options.Isolate.
var isolatedTests = map[*testing.T]bool{}

// requireOnlyIsolatedCall ends a test at its second isolated call. In a loop over a map, a new process would take one call for another.
func requireOnlyIsolatedCall(t *testing.T) {
	t.Helper()
	if isolatedTests[t] {
		t.Fatal("etcdtest: a test can call Chaos with Options.Isolate only once: give each call a subtest with a name of its own")
	}
	isolatedTests[t] = true
	t.Cleanup(func() { delete(isolatedTests, t) })
}

// serve is a search in a child process. It does nothing unless it has the ordered run, after which it ends the test.
func (e *exploration) serve(order *isolate.Order) {
	t := e.parent
	t.Helper()
	if !e.options.Isolate || t.Name() != order.Caller {
		return
	}

	finalizers := isolate.HoldFinalizers()
	defer finalizers.Release()
	body := e.body
	e.body = func(t *testing.T, etcd *Cluster) {
		finalizers.BeginBody()
		body(t, etcd)
	}

	run, _ := e.strategy.parse(order.Run) // the parent has printed it
	err := order.Serve(t, func(journal io.Writer) any {
		t.Helper()
		run.(faultRun).KeepJournal(journal)
		var o outcome
		passed := t.Run(strings.TrimPrefix(order.Test+"/"+order.Run, t.Name()+"/"), func(t *testing.T) {
			t.Helper()
			o = e.runInBubble(t, run)
		})
		o.Failed = !passed
		return o
	})
	if err != nil {
		t.Fatalf("etcdtest: Options.Isolate: %v", err)
	}
	t.SkipNow() // unlike os.Exit, this leaves cleanups, the end of TestMain and coverage to run
}

// runInChild is runInBubble in a new process.
func (e *exploration) runInChild(t *testing.T, run faultRun) (o outcome) {
	t.Helper()
	var likely []string
	for _, plan := range run.search.queue.Peek(e.children.Workers - 1) {
		likely = append(likely, plan.String())
	}
	exit := e.children.Await(run.name(), likely)
	fmt.Fprint(t.Output(), exit.Output)

	err := json.Unmarshal(exit.Result, &o)
	switch {
	case exit.Killed && !o.Failed:
		return outcome{OutOfTime: true}
	case !exit.Began:
		fmt.Fprint(t.Output(), exit.OtherOutput)
		t.Errorf("etcdtest: Options.Isolate: a new process did not reach this call (%s): each repeats TestMain and this test alone, "+
			"so they must work several times at once, and the test must keep its name", exit.Status())
		return outcome{Failed: true, Unsafe: "a new process could not begin it"}
	case err != nil:
		fmt.Fprint(t.Output(), exit.OtherOutput)
		t.Errorf("etcdtest: the process ended during the run (%s)", exit.Status())
		o.Story = chaos.ReadStory(exit.Journal)
	case o.Failed:
		t.Fail()
	case exit.Err != nil:
		fmt.Fprint(t.Output(), exit.OtherOutput)
		t.Errorf("etcdtest: the body passed, but its process failed (%s): cleanups, deferred calls, and the rest of parent tests "+
			"and of TestMain follow each run", exit.Status())
	}
	o.Failed = t.Failed()
	if o.Failed && o.Unsafe == "" && e.passesAlone(run) {
		t.Log("etcdtest: this run passes when no other runs beside it, so its faults may not be the cause. " +
			"The runs share a file or a port, which needs -parallel 1, or the test fails at random")
	}
	o.Unsafe = "" // whatever the run has left has ended with its process
	return o
}

// passesAlone repeats a failed run that may have met another, and reports whether it passes now.
func (e *exploration) passesAlone(run faultRun) bool {
	if e.children.Workers == 1 || e.runs == 1 {
		return false
	}
	e.children.Wait()
	exit := e.children.Await(run.name(), nil)
	return exit.Err == nil && exit.Result != nil
}
