package harness

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestSeriesKeepsEachFieldOfARun(t *testing.T) {
	one := &Result{
		Scenario: "scenario", Engine: "engine", Manager: "manager", Workload: "workload", Seed: 1, Again: "again", Job: true,
		Outcome: record.Failed, Cause: "cause", Usage: true, Stalled: &StalledError{}, WaitsOutside: true,
		Recovery: 2, Bound: 3, Waited: 4, MaxStaleness: 5, Wall: 6, Virtual: 7,
		Verdicts: []record.Verdict{{Check: "freshness"}}, Record: &record.Record{}, Harm: &judge.Harm{},
	}
	setAfterTheRun := []string{"Runs", "LaterRuns", "Known", "Digest", "Trials", "Schedule", "Unconfirmed", "Limits"}
	for field, value := range reflect.ValueOf(*one).Fields() {
		if !slices.Contains(setAfterTheRun, field.Name) {
			require.False(t, value.IsZero(), "give %s a value in this test", field.Name)
		}
	}

	require.Equal(t, one, fromSeries(one, toSeries(one)))
}
