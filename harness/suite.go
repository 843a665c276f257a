package harness

import (
	"regexp"
	"strings"
)

// Suite is the state that the runs of one scenarios.Test share. The runs are sequential, so it needs no lock.
type Suite struct {
	// Scenarios are the scenario names that are valid in the list of known failures.
	Scenarios []string
	// Invalid is set once a run has found the list of known failures invalid. All later runs would report the same error.
	Invalid bool
	// Stories maps each problem to the scenario that has already printed its full explanation, so that later scenarios need not repeat it.
	Stories map[string]string
	// Reasons maps each [SkipReason] for an unjudged run to the scenario that has already printed it.
	Reasons map[string]string
	// LastLine is the last one-line message about a failure. A rerun with another seed does not log the same line again.
	LastLine string
	// HasFailure is set while a scenario that has failed is run with further seeds.
	HasFailure bool
	// LogsPasses means that the caller logs each scenario that has passed, once for all its seeds.
	LogsPasses bool
	// Briefs, if not nil, receives the few lines that say why a run of the current scenario fails its test, by seed. The runs then log
	// nothing themselves, because only the caller knows which seed it will report.
	Briefs map[uint64]string
	// common has the names of the problems that every run with a verdict has had. hasVerdict means that there was such a run.
	common     []string
	hasVerdict bool
	// Untested has a line for each thing that the last run with a seed has not tested.
	Untested map[uint64][]string
}

var duration = regexp.MustCompile(`\d[\d.hm]*[nµm]?s\b`)

// SkipReason returns a key that is equal for runs that were not judged for the same reason. It is the last line of the cause without its
// durations. In a cause of several lines, that line is the remedy, while the lines before it list goroutines that differ from run to run.
func SkipReason(cause string) string {
	lastLine := cause[strings.LastIndex(cause, "\n")+1:]
	return duration.ReplaceAllString(lastLine, "")
}

// NewSuite returns a suite for the given scenario names.
func NewSuite(scenarios ...string) *Suite {
	return &Suite{Scenarios: scenarios, Stories: map[string]string{}, Reasons: map[string]string{}, Untested: map[uint64][]string{}}
}
