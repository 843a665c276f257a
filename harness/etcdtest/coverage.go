package etcdtest

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
	"github.com/stormwatch/stormwatch/internal/format"
)

// limit is something that an exploration has not covered.
type limit struct {
	text   string
	advice string // how to remove it; empty if Options.Strict accepts it
}

var gapLimits = [...]limit{
	explore.TooLong:  {"requests came after Options.Steps, and were just served", "raise Options.Steps"},
	explore.Mutex:    {text: "Go chose who got a mutex next"},
	explore.Handover: {text: "a caller waited for another outside etcd, where no order is chosen"},
	explore.NoCaller: {
		"requests during Race had no known caller, and were just served",
		"start their goroutines in a caller, and not through time.AfterFunc or pprof.Do, which lose the caller's label",
	},
	explore.AfterRace: {"workers made requests after Race, which were just served", "let a caller wait for its workers, and stop them"},
	explore.KeyOrder: {
		"the keys came in another order than in the run before",
		"use a fixed order, or stormwatch test, which repeats the order of maps",
	},
	explore.NewKey:      {text: "the keys differed from those of the run before"},
	explore.Unreachable: {text: "requests reached no etcd"},
}

// tally counts runs, and keeps an example from the first.
type tally struct {
	runs    int
	example string
}

func (t *tally) add(example string) {
	t.runs++
	t.example = cmp.Or(t.example, example)
}

// coverage is what the runs of an exploration have tested.
type coverage struct {
	passed        int
	faulted       int // of those that passed
	skipped       tally
	skippedFaults tally // of those, the ones with a fault in their plan
	gaps          [len(gapLimits)]tally
	reached       bool     // a caller has reached etcd
	injected      bool     // the test has injected a fault
	missed        []string // the injected faults that have hit in no run
}

func (c *coverage) countPass(run *explore.Run, f *fixture) {
	c.passed++
	if run.Faulted() {
		c.faulted++
	}
	if run.Reached() {
		c.reached = true
	}
	for gap, example := range run.Gaps() {
		c.gaps[gap].add(example)
	}
	if f.hasInjected() {
		c.countMisses(f.missedFaults())
	}
}

func (c *coverage) countMisses(missed []string) {
	if c.injected {
		missed = slices.DeleteFunc(missed, func(fault string) bool { return !slices.Contains(c.missed, fault) })
	}
	c.injected = true
	c.missed = missed
}

func (c *coverage) countSkip(plan explore.Plan, reason error) {
	example := fmt.Sprintf("%s: %v", plan, reason)
	c.skipped.add(example)
	if plan.Faults() > 0 {
		c.skippedFaults.add(example)
	}
}

// limits lists what the runs have not covered.
func (e *exploration) limits() (limits []limit) {
	if e.skipped.runs > 0 {
		limits = append(limits, limit{fmt.Sprintf("%d more skipped", e.skipped.runs), "the first was " + e.skipped.example})
	}
	if filtered := e.runs - e.passed - e.skipped.runs; filtered > 0 {
		limits = append(limits, limit{text: fmt.Sprintf("%d more left out by -run or -skip", filtered)})
	}
	if e.stalled == maxStalls {
		limits = append(limits, limit{text: fmt.Sprintf("cut short after the clock had stopped in %d", maxStalls)})
	}
	if e.queue.Cut > 0 {
		limits = append(limits, limit{text: "cut short by Options.Runs, complete up to " + deviations(e.queue.Cut-1)})
	}

	for gap, seen := range e.gaps {
		if seen.runs > 0 {
			limits = append(limits, gapLimit(explore.Gap(gap), seen))
		}
	}
	for _, fault := range e.missed {
		limits = append(limits, limit{fault, missedAdvice})
	}
	return limits
}

func gapLimit(gap explore.Gap, seen tally) limit {
	l := gapLimits[gap]
	l.text = fmt.Sprintf("in %d, %s", seen.runs, l.text)
	if seen.example != "" {
		l.text += " (" + seen.example + ")"
	}
	return l
}

func deviations(n int) string { return format.Plural(n, "deviation", "deviations") }

// summary says what the runs have covered.
func (e *exploration) summary() string {
	var limits []string
	for _, l := range e.limits() {
		limits = append(limits, l.text)
	}

	passed := fmt.Sprintf("%s passed, %d with a fault", format.Plural(e.passed, "run", "runs"), e.faulted)
	switch {
	case len(limits) > 0:
		return passed + "; limits: " + strings.Join(limits, "; ")
	case e.options.Deviations == math.MaxInt:
		return passed + "; that is every order"
	}
	return passed + "; that is every run with up to " + deviations(e.options.Deviations)
}

// conclude logs the summary, and ends the test if the runs have covered too little.
func (e *exploration) conclude(t *testing.T) {
	t.Helper()
	if unreachable := e.gaps[explore.Unreachable]; unreachable.runs > 0 && !e.reached {
		t.Fatalf("etcdtest: no caller reached etcd (%s): give the code etcd.Endpoints() and no dialer of its own, or use Start",
			unreachable.example)
	}
	if e.skippedFaults.runs > 0 && e.faulted == 0 {
		t.Fatalf("etcdtest: every run with a fault was skipped: remove the cause, or set Options.NoFaults\nthe first was %s",
			e.skippedFaults.example)
	}

	t.Log(e.summary())
	var failures []string
	for _, l := range e.limits() {
		if e.options.Strict && l.advice != "" {
			failures = append(failures, fmt.Sprintf("etcdtest: Options.Strict: %s: %s", l.text, l.advice))
		}
	}
	if len(failures) > 0 {
		t.Fatal(strings.Join(failures, "\n"))
	}
}

// explainNoSteps says why a run has had no step.
func explainNoSteps(run *explore.Run) string {
	for _, gap := range []explore.Gap{explore.NoCaller, explore.AfterRace} {
		if example, ok := run.Gaps()[gap]; ok {
			return fmt.Sprintf("nothing was explored: %s (%s): %s", gapLimits[gap].text, example, gapLimits[gap].advice)
		}
	}
	return "no caller made a request, so nothing was explored: call the code under test in etcd.Race, with etcd.Endpoints()"
}
