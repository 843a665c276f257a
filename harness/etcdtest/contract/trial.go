package contract

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/internal/format"
)

// trial is a promise together with the state and results of its test so far.
type trial struct {
	rule
	// waived is true if Options.Waive names the promise, and faultWaived if the options leave out the fault that the promise is about.
	waived, faultWaived bool
	known               bool
	// unselected is true if a flag such as -run has left out the promise's subtest.
	unselected bool
	// singleRun is true if the flag -run names one run of this promise, and that run has failed.
	singleRun bool
	// searched is true if the scripted run has passed, and a search has followed it.
	searched bool
	// halts is true if a failure of this promise has kept other promises from being tested.
	halts bool
	// findings has the failures of this promise's runs so far. In each, only the Problem of the embedded Failure is set.
	findings []finding
	// report is nil until the promise's runs have ended. untried is the reason why it had no runs, or why they were cut short.
	report  *search.Report
	untried string
}

func indexOf(trials []trial, name string) int {
	return slices.IndexFunc(trials, func(t trial) bool { return t.name == name })
}

// isOpen reports whether the promise's search has begun and not yet ended.
func (t trial) isOpen() bool { return t.searched && t.report == nil }

// results returns the report of the promise's runs, or an empty report if they have not ended.
func (t trial) results() *search.Report { return cmp.Or(t.report, new(search.Report)) }

// failures returns the failures of the promise's runs so far.
func (t trial) failures() (all []search.Failure) {
	if t.report != nil {
		return t.report.Failures
	}
	for _, f := range t.findings {
		all = append(all, f.Failure)
	}
	return all
}

// hasPassed reports whether all runs of the promise were made and have passed.
func (t trial) hasPassed() bool {
	status, _ := t.withoutFailures()
	return status == kept
}

// withoutFailures returns the status that the promise has if no failure is blamed on it, and an explanation that may be empty.
func (t trial) withoutFailures() (status, string) {
	r := t.report
	switch {
	case t.waived:
		return waived, ""
	case t.faultWaived:
		return waived, "its fault " + t.fault + " is waived"
	case r == nil:
		return notTested, t.untried
	case r.End == search.Deadline:
		return notTested, fmt.Sprintf("%s (%s passed)", t.untried, format.Plural(r.Passed, "run", "runs"))
	case r.Skipped.Runs > 0:
		_, reason, _ := strings.Cut(r.Skipped.Example, ": ")
		reason, _, _ = strings.Cut(reason, "\n")
		if r.Runs > 1 {
			reason = fmt.Sprintf("%d of its %d runs were skipped: %s", r.Skipped.Runs, r.Runs, reason)
		}
		return notTested, reason
	case r.Passed < max(r.Runs, 1):
		return notTested, leftOut
	case t.runs > 0 && r.Faulted == 0:
		return notTested, "its scripted run has passed, but there was no search"
	case t.runs > 0 && r.Selected:
		return kept, t.sentence + " (only in the run that -run names)"
	}
	return kept, ""
}
