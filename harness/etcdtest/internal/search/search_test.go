package search_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

const offers = `{"Offers": [
	{"Line": "Range:a.go:1", "N": 1, "Faults": "late-request@Range:a.go:1,late-response@Range:a.go:1,outage@Range:a.go:1"}
]}`

// runAll runs a search that has one run without faults and the three runs with a fault that offers lists. A run passes unless outcomes has
// another result under its name.
func runAll(t *testing.T, outcomes map[string]search.Outcome) (names string, report search.Report) {
	s := search.Search{Strategy: search.Faults(search.FaultOptions{Faults: 1, Runs: 10, Members: 1})}
	s.Execute = func(a search.Attempt) search.Outcome {
		name, _, _ := strings.Cut(a.Name, "@")
		names = strings.TrimSpace(names + " " + name)
		o, ok := outcomes[name]
		if !ok {
			o = search.Outcome{Status: search.Passed, Faulted: a.Run.Faults() > 0}
			require.NoError(t, json.Unmarshal([]byte(offers), &o.Chaos))
		}
		return o
	}
	report = s.All()
	return names, report
}

func TestSearchActsOnEachStatus(t *testing.T) {
	type outcomes = map[string]search.Outcome
	failed := search.Outcome{Status: search.Failed}
	for name, c := range map[string]struct {
		outcomes outcomes
		runs     string
		end      search.End
		summary  string
	}{
		"tries every fault if all runs pass": {
			nil, "healthy late-request late-response outage", search.Complete,
			"4 runs passed, 3 with a fault; that is every fault of a single member at every point; only with Members: 3: leader-moves, ",
		},
		"skips the similar fault late-response after late-request has failed": {
			outcomes{"late-request": failed}, "healthy late-request healthy-again outage", search.Complete, "2 runs passed",
		},
		"still tries similar faults after a failure that another promise explains": {
			outcomes{"late-request": {Status: search.Excused}},
			"healthy late-request late-response outage", search.Complete,
			"limits: 1 more failed for the flaw of another promise",
		},
		"completes the search and counts a skipped run": {
			outcomes{"outage": {Status: search.Skipped}}, "healthy late-request late-response outage", search.Complete, "1 more skipped",
		},
		"stops the search after a run that makes further runs unsafe": {
			outcomes{"late-request": {Status: search.Skipped, Unsafe: "it spins"}}, "healthy late-request", search.Cut, "since it spins",
		},
		"stops the search when a run hits the timeout": {
			outcomes{"late-request": {Status: search.OutOfTime}}, "healthy late-request", search.Deadline, "stopped by -timeout",
		},
		"tries no fault if the run without faults fails": {outcomes{"healthy": failed}, "healthy", search.FirstFailure, "0 runs passed"},
		"tries no fault if the run without faults is skipped": {
			outcomes{"healthy": {Status: search.Skipped}}, "healthy", search.NoStart, "0 runs passed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			runs, report := runAll(t, c.outcomes)
			require.Equal(t, c.runs, runs)
			require.Equal(t, c.end, report.End)
			require.Contains(t, report.Summary(), c.summary)
		})
	}
}

func TestSharedStateKeepsTheFailure(t *testing.T) {
	failed := search.Outcome{Status: search.Failed}
	_, report := runAll(t, map[string]search.Outcome{"late-request": failed, "healthy-again": failed})
	require.ErrorContains(t, report.Err, "The runs share state")
	require.Equal(t, 1, report.Failed())
}

func TestSummaryOfSelectedRunClaimsNoScope(t *testing.T) {
	report := search.Report{Selected: true, Runs: 1, Passed: 1}
	require.Equal(t, "1 run passed, 0 with a fault", report.Summary())
}
