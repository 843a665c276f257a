package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestOnDemandProgramIsAdvisedToProbe(t *testing.T) {
	advice := func(p *config.Program) string {
		var out strings.Builder
		printUnchecked(&out, p, nil)
		return out.String()
	}
	require.Contains(t, advice(&config.Program{Exec: harness.Exec{Ask: "curl"}}), "add --probe")
	require.Empty(t, advice(&config.Program{Exec: harness.Exec{Ask: "curl", Probe: "curl"}})+advice(&config.Program{})+advice(nil))
}

func TestStaleEndIsPrintedForEachScenario(t *testing.T) {
	run := func(scenario string) *harness.Result {
		stale := record.Verdict{Check: "fresh", Rule: rule.Untested, Cluster: "alpha", Evidence: "whether it recovers"}
		return &harness.Result{Scenario: scenario, Verdicts: []record.Verdict{stale}}
	}
	var out strings.Builder
	printUnchecked(&out, nil, []*harness.Result{run("one"), run("one"), run("two")})
	require.Equal(t, "not tested: in one, whether it recovers\nnot tested: in two, whether it recovers\n", out.String())
}

func TestUntestedPartIsPrintedOnce(t *testing.T) {
	run := func(evidence string) *harness.Result {
		return &harness.Result{Verdicts: []record.Verdict{{Check: "fresh", Rule: rule.Untested, Evidence: evidence}}}
	}
	var out strings.Builder
	printUnchecked(&out, nil, []*harness.Result{run("/peers/1"), run("/peers/2")})
	require.Equal(t, "not tested: /peers/1\n", out.String())
}
