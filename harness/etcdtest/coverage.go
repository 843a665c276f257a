package etcdtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/internal/format"
)

// limit is something that an exploration has not covered.
type limit struct {
	text   string
	advice string // how to remove it; empty if Options.Strict accepts it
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
	passed, failed int
	faulted        int // of those that passed
	skipped        tally
	skippedFaults  tally    // of those, the ones with a fault in their plan
	injected       bool     // the test has injected a fault
	missed         []string // the injected faults that have hit in no run
}

func (c *coverage) countPass(run plannedRun, o outcome) {
	c.passed++
	if o.Faulted {
		c.faulted++
	}
	run.countPass(o)
	if o.Injected {
		c.countMisses(o.Missed)
	}
}

func (c *coverage) countMisses(missed []string) {
	if c.injected {
		missed = slices.DeleteFunc(missed, func(fault string) bool { return !slices.Contains(c.missed, fault) })
	}
	c.injected = true
	c.missed = missed
}

func (c *coverage) countSkip(run plannedRun, reason string) {
	example := run.name() + ": " + reason
	c.skipped.add(example)
	if run.plansFault() {
		c.skippedFaults.add(example)
	}
}

// limits lists what the runs have not covered.
func (e *exploration) limits() (limits []limit) {
	if e.stop != "" {
		limits = append(limits, limit{text: e.stop})
	}
	if e.skipped.runs > 0 {
		limits = append(limits, limit{fmt.Sprintf("%d more skipped", e.skipped.runs), "the first was " + e.skipped.example})
	}
	if filtered := e.runs - e.passed - e.failed - e.skipped.runs; filtered > 0 {
		limits = append(limits, limit{text: fmt.Sprintf("%d more left out by -run or -skip", filtered)})
	}
	if e.stalled >= maxStalls {
		limits = append(limits, limit{text: fmt.Sprintf("cut short after the clock had stopped in %d", maxStalls)})
	}

	limits = append(limits, e.strategy.limits()...)
	for _, fault := range e.missed {
		limits = append(limits, limit{fault, missedAdvice})
	}
	return limits
}

// in returns the limit with the runs that have had it.
func (l limit) in(seen tally) limit {
	l.text = fmt.Sprintf("in %d, %s", seen.runs, l.text)
	if seen.example != "" {
		l.text += " (" + seen.example + ")"
	}
	return l
}

// summary says what the runs have covered.
func (e *exploration) summary() string {
	var limits []string
	for _, l := range e.limits() {
		limits = append(limits, l.text)
	}

	summary := fmt.Sprintf("%s passed, %d with a fault", format.Plural(e.passed, "run", "runs"), e.faulted)
	if len(limits) > 0 {
		summary += "; limits: " + strings.Join(limits, "; ")
	} else if e.failed == 0 {
		summary += "; that is " + e.strategy.scope()
	}
	if unasked := e.strategy.unasked(); len(unasked) > 0 {
		summary += "; not asked for with Options.With: " + strings.Join(unasked, ", ")
	}
	return summary
}

// conclude logs the summary, and ends the test if runs have failed, or have covered too little.
func (e *exploration) conclude(t *testing.T) {
	t.Helper()
	if err := e.strategy.check(); err != nil {
		t.Fatalf("etcdtest: %v", err)
	}
	if e.skippedFaults.runs > 0 && e.faulted+e.failed == 0 {
		t.Fatalf("etcdtest: every run with a fault was skipped: remove the cause, or set Options.NoFaults\nthe first was %s",
			e.skippedFaults.example)
	}

	e.logStories(t)
	t.Log(e.summary())
	var failures []string
	for _, l := range e.limits() {
		if e.options.Strict && l.advice != "" {
			failures = append(failures, fmt.Sprintf("etcdtest: Options.Strict: %s: %s", l.text, l.advice))
		}
	}
	if e.stop == outOfTime {
		failures = append(failures, "etcdtest: the search did not end before the test's deadline: raise -timeout, or lower Options.Runs")
	}
	if len(e.groups()) > 0 {
		failures = append(failures, e.listGroups())
	}
	if len(failures) > 0 {
		t.Fatal(strings.Join(failures, "\n"))
	}
}
