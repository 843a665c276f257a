package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

func failedRun(scenario, diagnosis string, hadOutage bool) *harness.Result {
	v := record.Verdict{Check: "freshness", Outcome: record.Failed, Diagnosis: diagnosis, HadOutage: hadOutage}
	return &harness.Result{Scenario: scenario, Outcome: record.Failed, Verdicts: []record.Verdict{v}}
}

func TestKnownLinesCoverEverySeed(t *testing.T) {
	reported := failedRun("hung-leader-disk", "stale-watch", true)
	s := summary{runs: []*harness.Result{reported, failedRun("hung-leader-disk", "no-retry", true)}}
	s.add(reported, nil)
	require.Contains(t, s.String(), "Options.Known:\n  any-outage: stale-watch\n  any-outage: no-retry")
}

func TestKnownLineKeepsAScenarioWithoutAnOutage(t *testing.T) {
	var s summary
	s.add(failedRun("compacted", "missed-updates", false), nil)
	require.Contains(t, s.String(), "Options.Known:\n  compacted: missed-updates")
}
