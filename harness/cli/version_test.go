package cli

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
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
