package replay

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// make newest-go runs it on the sources of another Go.
func TestEditsApplyToInstalledGo(t *testing.T) {
	root, version, _, err := goEnv()
	require.NoError(t, err)
	t.Log(version)
	path, err := write(filepath.Join(t.TempDir(), "new", "folder"), root, version)
	require.NoError(t, err)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var overlay struct{ Replace map[string]string }
	require.NoError(t, json.Unmarshal(text, &overlay))
	require.Len(t, overlay.Replace, len(edits))
	for original, edited := range overlay.Replace {
		before, err := os.ReadFile(original)
		require.NoError(t, err)
		after, err := os.ReadFile(edited)
		require.NoError(t, err)
		require.NotEqual(t, string(before), string(after), original)
	}
}

func TestOverlayReplacesOnlyItsOwnFiles(t *testing.T) {
	root, version, _, err := goEnv()
	require.NoError(t, err)
	for _, name := range []string{"overlay.json", copyName(edits[0].file)} {
		dir := t.TempDir()
		file := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(file, []byte(`{"Replace": {"/src/a.go": "/b.go"}}`), 0o600))
		_, err = write(dir, root, version)
		require.ErrorContains(t, err, file+" exists")
		require.NoError(t, os.Remove(file))
		for range 2 {
			_, err = write(dir, root, version)
			require.NoError(t, err)
		}
	}
}

func TestWriteRejectsGoInModuleCache(t *testing.T) {
	root, version, _, err := goEnv()
	require.NoError(t, err)
	t.Setenv("GOMODCACHE", filepath.Dir(root))
	dir := filepath.Join(t.TempDir(), "overlay")
	_, err = Write(dir)
	require.ErrorContains(t, err, "has downloaded "+version+" to its module cache")
	require.NoDirExists(t, dir)
}

func TestWriteRejectsChangedRuntime(t *testing.T) {
	root := t.TempDir()
	for _, e := range edits {
		require.NoError(t, os.MkdirAll(filepath.Dir(e.path(root)), 0o755))
		require.NoError(t, os.WriteFile(e.path(root), []byte("package runtime\n"), 0o600))
	}
	dir := filepath.Join(t.TempDir(), "overlay")
	_, err := write(dir, root, "go1.99.0")
	require.ErrorContains(t, err, "the sources of go1.99.0 do not fit the replay build; Go 1.26 is known to work:\n")
	require.ErrorContains(t, err, `runtime/select.go has "j := cheaprandn(uint32(norder + 1))" 0 times, want once`)
	require.NoDirExists(t, dir)
}

func TestBuiltDetectsReplayBuild(t *testing.T) {
	// make test-replay sets the variable in a replay build.
	require.Equal(t, os.Getenv("STORMWATCH_REPLAY_BUILD") != "", Built())
}

func TestEnvironmentKeepsOnlyAllowedVariables(t *testing.T) {
	of := []string{"PATH=/bin", "GO_FAILPOINTS=a=return(1)", "GOMAXPROCS=8", "GOTRACEBACK=all"}
	require.Equal(t, []string{"GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=4GiB", "GO_FAILPOINTS=a=return(1)"}, Environment(of))
}

func TestChildProcessHidesExecutablePath(t *testing.T) {
	if !Built() || runtime.GOOS != "linux" {
		t.Skip("it is so in a replay build on Linux: make test-replay")
	}
	t.Setenv(ChildOrder, "any")
	path, err := os.Executable()
	require.NoError(t, err)
	require.Equal(t, "/proc/self/exe", path)
}
