package explain

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stretchr/testify/require"
)

// The record can show a new leader at the very instant at which a fault begins. The fault's text must still use the role that the member
// had just before the fault.
func TestFaultTextUsesRolesBeforeFault(t *testing.T) {
	leaders := []record.Leader{{Cluster: "alpha", Member: "m1"}, {Cluster: "alpha", Member: "m2", At: time.Second}}
	r := &record.Record{Run: &record.Run{Leaders: leaders, Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2"}}}}}
	on := record.Scope{Cluster: "alpha"}
	require.Equal(t, "Freeze(alpha/leader)", faultTextByRole(r, record.Fault{Text: "Freeze(alpha/m1)", Scope: on, From: time.Second}))
	require.Equal(t, "Freeze(alpha/follower)", faultTextByRole(r, record.Fault{Text: "Freeze(alpha/m2)", Scope: on, From: time.Second}))
}

func TestExplainListsDifferingClusterSizes(t *testing.T) {
	e := Scenario{Clusters: []explainedSpec{{"alpha", 3}, {"beta", 1}}}
	require.Equal(t, "there are the clusters `alpha` (3 members) and `beta` (1 member)", e.describeClusters())
}
