//go:build unix

package programtest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestProgramWithOneClusterSkipsSeveralClusters(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for name, why := range map[string]string{
		"last-cluster-hung":             "the client has only one",
		"last-cluster-restored":         "the client has only one",
		"hung-while-other-cluster-down": "the client has only one",
		"added-cluster-hung":            "reloads need a command that names no cluster",
	} {
		t.Run(name, func(t *testing.T) {
			r := runCompressed(t, takeoverScenario(name), program("watch"))
			require.Equal(t, record.Skipped, r.Outcome, r)
			require.Contains(t, r.Cause, why)
		})
	}
}

// startWithoutBeta is a scenario with the clusters alpha and beta. It starts the manager with alpha only, and then ends.
var startWithoutBeta = harness.Scenario{
	Name:     "a-test",
	Clusters: []harness.Spec{{Name: "alpha", Members: 1}, {Name: "beta", Members: 1}},
	Body:     func(w *harness.World) { w.StartManager(harness.Without(w.Cluster("beta"))) },
}

func TestGoManagerNeverGetsOmittedCluster(t *testing.T) {
	testutil.SkipIfShort(t)
	r := harness.Run(t, virtual.New(t, 1), startWithoutBeta, scenarios.Reference(), harness.Options{Seed: 1})
	require.Len(t, r.Record.Tenures, 1)
	require.Equal(t, "alpha", r.Record.Tenures[0].Cluster)
}

func TestProgramLosesOmittedClusterInAReload(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	p := program("reload")
	p.Command = strings.TrimSuffix(p.Command, " alpha={alpha}")

	r := runCompressed(t, startWithoutBeta, p)
	require.Equal(t, record.Passed, r.Outcome, r)
	alpha, beta := r.Record.Tenures[0], r.Record.Tenures[1]
	require.Less(t, r.Record.Until(beta), r.Record.Until(alpha))
}
