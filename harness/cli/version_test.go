package cli

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/workspace"
)

func TestVersionFollowsAReplacement(t *testing.T) {
	client := &debug.Module{Version: "v3.7.0"}
	require.Equal(t, "v3.7.0", builtVersion(client))

	client.Replace = &debug.Module{Version: "v3.6.4"}
	require.Equal(t, "v3.6.4", builtVersion(client))

	client.Replace = &debug.Module{Path: "../client", Version: "(devel)"}
	require.Empty(t, builtVersion(client))
}

func TestVersionNamesADifferentClient(t *testing.T) {
	require.Contains(t, versions{Etcd: "3.7.4", Client: "3.6.1"}.String(), "etcd 3.7.4, client 3.6.1, ")
	require.NotContains(t, versions{Etcd: "3.7.4", Client: "3.7.4"}.String(), "client")
}

func TestReportNamesTheShippedClientAndOnlyVerboselyOtherModules(t *testing.T) {
	dependencies := []workspace.Dependency{
		{Of: "example.com/shop", Path: workspace.EtcdClient, Wanted: "v3.5.21", Built: "v3.7.4"},
		{Of: "example.com/shop", Path: "example.com/raised", Wanted: "v1.0.0", Built: "v1.1.0"},
		{Of: "example.com/shop", Path: "example.com/same", Wanted: "v1.0.0", Built: "v1.0.0"},
		{Of: "example.com/shop/own", Path: workspace.EtcdClient, Wanted: "v3.7.4", Built: "v3.7.4"},
	}
	const line = "judged with etcd's client 3.7.4; example.com/shop ships 3.5.21"
	require.Equal(t, line, workspace.DescribeClient("3.7.4", dependencies, false))
	verbose := workspace.DescribeClient("3.7.4", dependencies, true)
	require.Equal(t, line+"; this build also has example.com/raised v1.1.0 instead of v1.0.0", verbose)
	require.Contains(t, workspace.DescribeClient("3.7.4", nil, false), "version is unknown")
}
