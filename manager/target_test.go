package manager_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager"
)

// The name is a label of the metrics. With a label that is not UTF-8, the next scrape would panic.
func TestClusterNameMustBeUTF8(t *testing.T) {
	target := manager.Target{Cluster: "gen\u00e8ve", Endpoints: []string{"m0"}}
	require.NoError(t, target.Validate())

	target.Cluster = "gen\xe8ve"
	var invalid *manager.TargetError
	require.ErrorAs(t, target.Validate(), &invalid)
	require.Equal(t, manager.TargetError{Cluster: target.Cluster, Reason: "the name is not valid UTF-8"}, *invalid)
}
