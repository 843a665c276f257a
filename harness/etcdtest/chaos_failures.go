package etcdtest

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/internal/format"
)

const (
	// maxGroups is how many groups of failures end a search.
	maxGroups = 8
	// maxSimpler bounds the runs with one fault that follow a failure with several.
	maxSimpler = 30
)

// failures is what a search of Chaos does about the runs with a fault that fail.
type failures struct {
	stories map[*chaos.Failure]string // of the runs with several faults, which wait for a simpler run
	stop    string                    // why the search cannot go on
}

// noteFailure puts a failed run into its group, and looks for a simpler one.
func (e *exploration) noteFailure(t *testing.T, run faultRun, o outcome) {
	t.Helper()
	queue := &run.search.queue
	if len(queue.Failures) == 0 {
		e.stories = map[*chaos.Failure]string{}
		e.announceFailure(t, run)
	}
	group := queue.Fail(run.plan)
	delete(e.stories, group)
	if maySimplify(run) {
		e.stories[group] = e.describeFailure(run, o)
	}

	switch {
	case o.Unsafe != "":
		e.stop = fmt.Sprintf("stopped after %s, since %s", run.name(), o.Unsafe)
	case flag.Lookup("test.failfast").Value.String() == "true":
		e.stop = "stopped by -failfast, without checking whether the runs share state, which Options.Isolate prevents"
	default:
		e.rejectSharedState(t, run)
		e.trySimpler(t, run)
	}
	if e.stop == "" && len(queue.Failures) >= maxGroups {
		e.stop = fmt.Sprintf("stopped after %d groups", maxGroups)
	}
}

// announceFailure names the first failure at once. Without -v, Go holds back a test's log, and a later run may crash the process.
func (e *exploration) announceFailure(t *testing.T, run faultRun) {
	if !testing.Verbose() && !e.options.Isolate {
		fmt.Printf("etcdtest: %s/%s has failed; its story follows after the search, or at once with -failfast\n", t.Name(), run.name())
	}
}

// trySimpler tries the last fault of a failed run alone.
func (e *exploration) trySimpler(t *testing.T, failed faultRun) {
	t.Helper()
	for range maxSimpler {
		plan, ok := failed.search.queue.PopSimpler(failed.plan)
		if !ok || e.stop != "" {
			return
		}
		e.try(t, failed.search.newRun(plan))
	}
}

// rejectSharedState repeats the healthy run after a failure, and ends the test if it fails now.
func (e *exploration) rejectSharedState(t *testing.T, failed faultRun) {
	t.Helper()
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
	if e.promise != nil {
		e.promise.Broken = false
	}
	e.logStories(t)
	t.Fatalf("etcdtest: the healthy run passed at first, but fails when it is repeated, so %s may not be the cause. "+
		"The runs share state, or the test fails at random: %s", failed.name(), advice)
}

// groups returns the groups of failures so far. Explore has none, since it ends at its first.
func (e *exploration) groups() []*chaos.Failure {
	if s, ok := e.strategy.(*faultSearch); ok {
		return s.queue.Failures
	}
	return nil
}

func (e *exploration) logStories(t *testing.T) {
	t.Helper()
	for _, group := range e.groups() {
		if story, ok := e.stories[group]; ok {
			t.Log(story)
		}
	}
}

// listGroups names the simplest run of each group, and the entries of Options.Without that would accept it.
func (e *exploration) listGroups() string {
	groups := e.groups()
	option := "Without"
	if e.promise != nil {
		option = "Waive"
	}

	lines := []string{fmt.Sprintf("etcdtest: %s of runs failed. The runs like them were left out, and may hide other bugs:",
		format.Plural(len(groups), "group", "groups"))}
	for i, group := range groups {
		lines = append(lines,
			fmt.Sprintf("%d. %s (%d left out)", i+1, group.Plan, group.LeftOut),
			fmt.Sprintf("   to accept it, %s: %q", option, strings.Trim(fmt.Sprint(group.Entries), "[]")))
	}
	return strings.Join(lines, "\n")
}
