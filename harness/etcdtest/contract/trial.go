package contract

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/internal/format"
)

// trial is a promise, and what has become of its test so far.
type trial struct {
	rule
	// waived is true if the user has waived it by its name, and faultWaived if that was the fault that it is about.
	waived, faultWaived bool
	known               bool
	// unselected is true if a flag has left out its subtest.
	unselected bool
	// singleRun is true once a run has failed that the flag -run names.
	singleRun bool
	// searched is true if its scripted run has passed, and other runs were due.
	searched bool
	// halts is true if its failure has kept other promises from being tested.
	halts bool
	// findings are those of its runs so far. They have only the problem of each failure.
	findings []finding
	// report is nil until its runs have ended. untried says why it has had none, or why they were stopped.
	report  *search.Report
	untried string
}

func indexOf(trials []trial, name string) int {
	return slices.IndexFunc(trials, func(t trial) bool { return t.name == name })
}

// isOpen reports whether its search has begun, and not ended.
func (t trial) isOpen() bool { return t.searched && t.report == nil }

// results returns its report, or an empty one.
func (t trial) results() *search.Report { return cmp.Or(t.report, new(search.Report)) }

// failures returns those of its runs so far.
func (t trial) failures() (all []search.Failure) {
	if t.report != nil {
		return t.report.Failures
	}
	for _, f := range t.findings {
		all = append(all, f.Failure)
	}
	return all
}

// hasPassed reports whether all of its runs were made, and have passed.
func (t trial) hasPassed() bool {
	status, _ := t.withoutFailures()
	return status == kept
}

// withoutFailures returns the status that a promise has unless a failure changes it, and a detail that may be empty.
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
