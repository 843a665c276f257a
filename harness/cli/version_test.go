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
