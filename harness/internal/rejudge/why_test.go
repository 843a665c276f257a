package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/virtual"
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
	require.Contains(t, out.String(), "  no-require-leader needs watchedMemberWasCutOff\n  stale-watch fits\n")

	var all totals
	require.Empty(t, all.add(r, true))
	for i := range r.Verdicts {
		r.Verdicts[i].Diagnosis = ""
	}
	require.Contains(t, strings.Join(all.add(r, true), ""), "now freshness as stale-watch: ")
}
