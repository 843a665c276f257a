package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOtherBuildMayPrintWhileItLoads(t *testing.T) {
	script := `printf '{"name": "shop"} loading%s{}' "$0"`
	out, _, err := RunOtherBuild(t.Context(), "sh", "", "-c", script, outputMarker)
	require.NoError(t, err)
	require.Equal(t, "{}", out)
}

func TestOtherBuildGetsTheEnvironment(t *testing.T) {
	t.Setenv("SETTING", "on")
	out, _, err := RunOtherBuild(t.Context(), "sh", "", "-c", "echo $SETTING $"+otherBuildEnv)
	require.NoError(t, err)
	require.Equal(t, "on false\n", out)
}
