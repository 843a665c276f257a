package soak

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestSoakSavesEachOldProblemOnce(t *testing.T) {
	statuses := []string{rank.Old, rank.NoWorse, rank.New}
	c := testConfig(t.TempDir())
	c.Last, c.Workers, c.Explain = 9, 1, nil
	c.Run = func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result {
		status := statuses[seed%3]
		v := record.Verdict{Check: "freshness", Outcome: record.Failed, Diagnosis: "stale-watch", Baseline: status}
		v.Known = status != rank.New
		return &harness.Result{Seed: seed, Outcome: record.Failed, Verdicts: []record.Verdict{v}}
	}
	c.Save = func(_ schedule.Schedule, r *harness.Result, v record.Verdict) string {
		return fmt.Sprint(v.Baseline, " ", r.Seed)
	}
	require.NoError(t, Run(t.Context(), c))

	var files []string
	for _, l := range linesOf(t, c.Dir) {
		if file := l.Failed[0].File; file != "" {
			files = append(files, file)
		}
	}
	require.ElementsMatch(t, []string{"no worse 1", "old 3"}, files)
}
