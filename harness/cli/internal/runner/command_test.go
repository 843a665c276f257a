package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOtherBuildMayPrintWhileItLoads(t *testing.T) {
	script := `printf '{"name": "shop"} loading%s{}' "$0"`
	out, _, err := RunOtherBuild(t.Context(), "sh", "", false, "-c", script, outputMarker)
	require.NoError(t, err)
	require.Equal(t, "{}", out)
}
