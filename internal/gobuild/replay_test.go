package gobuild

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestWriteRejectsGoInModuleCache(t *testing.T) {
	root, err := Command{}.Run(t.Context(), "env", "GOROOT")
	require.NoError(t, err)
	if !strings.Contains(root, "toolchain@") {
		t.Setenv("GOMODCACHE", filepath.Dir(root))
	}
	dir := filepath.Join(t.TempDir(), "overlay")
	_, err = WriteOverlay(dir)
	require.ErrorContains(t, err, "export GOTOOLCHAIN=local GOROOT=")
	require.NoDirExists(t, dir)
}

func TestBuiltDetectsReplayBuild(t *testing.T) {
	// "make test-replay" sets STORMWATCH_REPLAY_BUILD when it runs the tests in a replay build.
	require.Equal(t, os.Getenv("STORMWATCH_REPLAY_BUILD") != "", IsReplayBuild())
}

func TestReplayEnvironmentOverridesOnlyTheRuntime(t *testing.T) {
	cmd := exec.Cmd{Env: ReplayEnvironment([]string{"SHOP_MODE=legacy", "GOMAXPROCS=8"})}
	require.Equal(t, []string{"SHOP_MODE=legacy", "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=4294967296"}, cmd.Environ())
}

func TestChildProcessHidesExecutablePath(t *testing.T) {
	if !IsReplayBuild() || runtime.GOOS != "linux" {
		testutil.Unavailable(t, "it needs a replay build on Linux: make test-replay")
	}
	t.Setenv(ChildOrder, "any")
	path, err := os.Executable()
	require.NoError(t, err)
	require.Equal(t, "/proc/self/exe", path)
}
