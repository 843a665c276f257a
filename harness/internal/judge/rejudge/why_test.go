package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	_ "github.com/stormwatch/stormwatch/internal/testutil/invariant"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestWhyNamesWhatEarlierRulesLacked(t *testing.T) {
	s, err := scenarios.Find("hung-leader-disk")
	require.NoError(t, err)
	var r *harness.Result
	for _, c := range scenarios.Managers() {
		if c.Name == "naive" {
			r = harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1})
		}
	}

	var out strings.Builder
	printWhy(&out, r)
	require.Contains(t, out.String(), "  withheld-events needs watchedMemberWithheldEvents\n  stale-watch fits\n")

	var all totals
	require.Empty(t, all.add(r, true))
	for i := range r.Verdicts {
		r.Verdicts[i].Diagnosis = ""
	}
	require.Contains(t, strings.Join(all.add(r, true), ""), "now freshness as stale-watch: ")
}

func TestRejudgingRepeatsRequirements(t *testing.T) {
	for _, name := range []string{"hung-leader-disk", "progress-dropped"} {
		t.Run(name, func(t *testing.T) {
			s, err := scenarios.Find(name)
			require.NoError(t, err)
			r := harness.Execute(t.Context(), virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1})
			require.Equal(t, record.Passed, r.Outcome, r)

			require.NotEmpty(t, r.Record.Scenario.Requirements)
			for _, q := range r.Record.Scenario.Requirements {
				stored := &r.Record.Requirements[q.Check].Verdict
				require.Contains(t, r.Verdicts, *stored, "the timeline and the judge disagree")
				stored.Evidence = "not from the record"
			}
			again, _ := rejudge(r)
			require.Equal(t, r.Verdicts, again)
		})
	}
}
