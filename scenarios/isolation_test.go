package scenarios_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The scenario must hang alpha while beta is still removed. If removing beta breaks the manager's failover in alpha, a later reload might
// repair the damage and hide the bug.
func TestClusterHangsWhileOtherIsRemoved(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	r := execute(t, scenarioByName(t, "added-cluster-hung"), managerByName(t, "sound"))
	require.Equal(t, record.Passed, r.Outcome, r.String())

	var hung []string
	for _, f := range r.Record.Faults {
		_, hasBeta := r.Record.TenureAt("beta", f.From)
		if f.Name == "HangDisk" && !hasBeta {
			hung = append(hung, f.Scope.Cluster)
		}
	}
	require.Equal(t, []string{"alpha"}, hung)
}

// The scenario must hang each of the two clusters while the other is down. A client that serves its clusters one after the other may do so
// in either order.
func TestEachClusterHangsWhileOtherIsDown(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	r := execute(t, scenarioByName(t, "hung-while-other-cluster-down"), managerByName(t, "sound"))
	require.Equal(t, record.Passed, r.Outcome, r.String())

	other := map[string]string{"alpha": "beta", "beta": "alpha"}
	hung := map[string]bool{}
	for _, f := range r.Record.Faults {
		for _, outage := range r.Record.Disruptions(other[f.Scope.Cluster]).Outages {
			if f.Name == "HangDisk" && outage.From < f.From && f.To <= outage.To {
				hung[f.Scope.Cluster] = true
			}
		}
	}
	require.Equal(t, map[string]bool{"alpha": true, "beta": true}, hung)
}
