package soak_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestSoakNamesFaultsThatWereTooShort(t *testing.T) {
	testutil.Long(t)

	var runs []*harness.Result
	summaryWith := func(step string) string {
		s, err := schedule.Parse("generated; cluster alpha 3; watch alpha/leader; " + step)
		require.NoError(t, err)
		runs = append(runs, harness.Execute(t.Context(), virtual.New(t, 1), s.Scenario("steps"), flawed.Naive(), harness.Options{Seed: 1}))
		dir := t.TempDir()
		require.NoError(t, soak.Run(t.Context(), soak.Config{
			Params: soak.Params{Version: soak.Version, First: 1, Last: uint64(len(runs)), Engine: "virtual", Manager: "naive"},
			Dir:    dir,
			Draw:   func(uint64) schedule.Schedule { return schedule.Schedule{} },
			Run:    func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result { return runs[seed-1] },
		}))
		summary, _, err := soak.Merge(dir)
		require.NoError(t, err)

		var text strings.Builder
		summary.Print(&text)
		return text.String()
	}

	const line = "not tested: whether it recovers during HangDisk:"
	require.NotContains(t, summaryWith("5s for 8s Reset(alpha/m1); 5s for 8s Reset(alpha/m2); 5s for 8s Reset(alpha/m3)"), "not tested")
	require.Contains(t, summaryWith("5s for 8s HangDisk(alpha/leader)"), line)
	require.Contains(t, summaryWith("5s for 30s HangDisk(alpha/follower)"), line)
	require.NotContains(t, summaryWith("5s for 30s HangDisk(alpha/leader)"), line)
}
