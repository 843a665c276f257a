//go:build unix

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestLogsNeedRealTime(t *testing.T) {
	r := call(t.Context(), "try", "until 1s", "--logs", t.TempDir())
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "--logs needs a run in real time")
}

func TestLogsKeepOutputWithMistypedPlaceholder(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	dir := t.TempDir()
	r := call(t.Context(), "try", "cluster beta2 1; until 1s", "--logs", dir, "--exec", ": {beta2}; seq 99; printf {dri}")
	require.Equal(t, 1, strings.Count(r.stderr, "is not a placeholder"), r.stderr)
	require.Contains(t, r.stderr, "did you mean {dir}?")
	require.Contains(t, r.stdout, "the logs are in "+dir)
	output, err := os.ReadFile(filepath.Join(dir, "schedule-embedded-seed1", "program-1.log"))
	require.NoError(t, err)
	require.Contains(t, string(output), "\n50\n")
	require.Contains(t, string(output), "\n99\n{dri}\n")
}
