package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/batch"
)

// maxNames is the most scenarios that a line of the summary names.
const maxNames = 6

// summary collects the text with which [Test] ends.
type summary struct {
	// results has one result for each scenario. runs also has those of its other seeds, whose failures fail the test too.
	results, runs                        []*harness.Result
	skipped, untested, unjudged, omitted remarks
	// stuckIn is the scenario whose result has WaitsOutside, if there is one. The later scenarios are omitted.
	stuckIn string
}

// add adds the result of a scenario, and the lines on what it has not tested.
func (s *summary) add(r *harness.Result, untested []string) {
	s.results = append(s.results, r)
	if r.WaitsOutside {
		s.stuckIn = r.Scenario
	}
	if r.Outcome == record.Skipped {
		s.skipped.add(r.Scenario, r.Cause, r.Cause)
	}
	for _, line := range untested {
		s.untested.add(r.Scenario, line, line)
	}
	for _, run := range batch.Unjudged([]*harness.Result{r}) {
		s.unjudged.add(r.Scenario, harness.SkipReason(run.Cause), run.Cause+"\nagain: "+r.Again)
	}
}

// String returns the number of runs with each outcome, whether each limit held, what the runs have not shown, and their problems.
func (s *summary) String() string {
	text := "scenarios: " + batch.Counts(s.results)
	for _, line := range report.Limits(s.results) {
		text += "\n" + line
	}
	text += s.skipped.format("skipped") + s.untested.format("not tested") + s.unjudged.format("not judged") + s.omitted.format("omitted")
	if problems := report.Problems(s.withFailedRuns()); problems != "" {
		text += "\n\n" + problems
	}
	return text
}

// withFailedRuns returns the results, followed by the runs of other seeds that have a new failure.
func (s *summary) withFailedRuns() []*harness.Result {
	all := slices.Clone(s.results)
	for _, r := range s.runs {
		if r.Outcome == record.Failed && !r.Known && !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all
}

// remark is a text that applies to one or more scenarios.
type remark struct {
	key, text string
	scenarios []string
}

// remarks are in the order in which they first occurred.
type remarks []*remark

// add adds a scenario to the remark with the given key. If there is no such remark yet, it is created with the given text.
func (all *remarks) add(scenario, key, text string) {
	i := slices.IndexFunc(*all, func(r *remark) bool { return r.key == key })
	if i < 0 {
		*all = append(*all, &remark{key: key, text: text, scenarios: []string{scenario}})
	} else if r := (*all)[i]; !slices.Contains(r.scenarios, scenario) {
		r.scenarios = append(r.scenarios, scenario)
	}
}

// format returns the remarks, each on a new line that begins with label.
func (all remarks) format(label string) (text string) {
	for _, r := range all {
		where := strings.Join(r.scenarios, ", ")
		if len(r.scenarios) > maxNames {
			where = fmt.Sprintf("%s and %d more", r.scenarios[0], len(r.scenarios)-1)
		}
		text += fmt.Sprintf("\n%s (%s): %s", label, where, strings.ReplaceAll(r.text, "\n", "\n  "))
	}
	return text
}
