package etcdtest

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// judgePromise decides about a run of package contract. Such a run only records its problem: it may be in a process of its own, which
// does not know what has become of the other promises.
func (e *exploration) judgePromise(t *testing.T, run plannedRun, o outcome) outcome {
	t.Helper()
	p := e.promise
	p.Unsafe = cmp.Or(p.Unsafe, o.Unsafe)
	problem := o.Chaos.Problem
	unready, isUnready := o.Chaos.Gaps[chaos.Unready]
	delete(o.Chaos.Gaps, chaos.Flood)    // that is a promise of its own
	delete(o.Chaos.Gaps, chaos.NoSettle) // which the user cannot change

	switch {
	case o.Failed && o.Story == "": // it has not begun
	case o.Failed, problem != "" && p.Excuse == "":
		t.Errorf("broken promise %q: %s%s", p.Sentence, cmp.Or(problem, "the run has failed as shown above"), p.Advice)
		p.Broken = true
		o.Failed = true
	case problem != "":
		p.Untested = p.Excuse
		o.Skip = p.Excuse + ": " + problem
		e.stop = p.Excuse
	case isUnready && run.isFirst():
		p.Untested = unready
		o.Skip = unready
	case isUnready:
		o.Skip = "" // the summary counts it
	case o.Skip != "" && run.isFirst():
		p.Untested, _, _ = strings.Cut(o.Skip, "\n")
	case o.Skip == "" && o.Faulted:
		p.Faulted = true
	}
	if o.Stalled {
		p.Stalled++
	}
	return o
}

// showsStory reports whether a failed run gets its story. Of a promise, only the first group does, since one flaw often has several.
func (e *exploration) showsStory(run plannedRun) bool {
	groups := e.groups()
	return e.promise == nil || len(groups) == 0 || groups[0].Has(run.(faultRun).plan)
}
