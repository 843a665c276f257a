//go:build unix

package harness_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestReloadSkippedForFixedClusters(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	const left = "Apply(beta): the program only knows about alpha, from its command"
	for _, steps := range []string{"0s Apply(beta); 1s Compact(alpha)", "0s Apply(beta)"} {
		t.Run(steps, func(t *testing.T) {
			s, err := schedule.Parse("cluster alpha 1; cluster beta 1; until 2s; " + steps)
			require.NoError(t, err)
			r := runCompressed(t, s.Scenario("a-test"), program("count"))
			require.Equal(t, record.NotAsked, r.Outcome, r)
			require.Contains(t, r.Cause, left)
			require.Len(t, schedule.LeftOut(r.Record), 1)
			require.Contains(t, schedule.LeftOut(r.Record)[0], left)
		})
	}
}

func TestUnsupportedClustersSkipBeforeStart(t *testing.T) {
	for clusters, want := range map[string]string{
		"cluster beta 1":                      "the command needs the cluster {alpha}, and the scenario has only beta",
		"cluster alpha 1 tls":                 "the scenario has a cluster that requires credentials, which the client does not support",
		"cluster alpha 1; cluster beta 1 tls": "",
	} {
		s, err := schedule.Parse(clusters + "; until 1s")
		require.NoError(t, err)
		r := harness.Execute(t.Context(), virtual.New(t, 1), s.Scenario("a-test"), program("count").Candidate(), harness.Options{})
		if want == "" { // the scenario applies; only the engine is wrong
			require.Contains(t, r.Cause, "a program needs a real-time engine")
			continue
		}
		require.Equal(t, record.NotAsked, r.Outcome, r)
		require.Contains(t, r.Cause, want)
		require.Zero(t, r.Virtual, "nothing was started")
	}
}
