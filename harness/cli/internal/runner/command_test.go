package runner

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

func TestOtherBuildMayPrintWhileItLoads(t *testing.T) {
	script := `printf '{"name": "shop"} loading%s{}' "$0"`
	out, _, err := RunOtherBuild(t.Context(), "sh", "", false, "-c", script, outputMarker)
	require.NoError(t, err)
	require.Equal(t, "{}", out)
}

func TestOtherBuildClearsEnvOnlyWhenAsked(t *testing.T) {
	t.Setenv("SETTING", "on")
	t.Setenv(gobuild.InexactEnv, "1")
	for _, clearEnv := range []bool{false, true} {
		passed, _, err := RunOtherBuild(t.Context(), "sh", "", clearEnv, "-c", "echo $"+otherBuildEnv)
		require.NoError(t, err)
		t.Setenv(otherBuildEnv, strings.TrimSpace(passed)) // this process now stands for the other build

		child, err := Worker{}.command(t.Context(), Engine{Kind: Virtual}, t.TempDir(), nil)
		require.NoError(t, err)
		require.Equal(t, !clearEnv, slices.Contains(child.Env, "SETTING=on"))
		require.Contains(t, child.Env, gobuild.InexactEnv+"=1")
		require.NotContains(t, child.Env, "GOGC=off")
	}
}
