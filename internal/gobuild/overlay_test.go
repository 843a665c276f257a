package gobuild

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEditsApplyToInstalledGo(t *testing.T) {
	toolchain, err := Command{}.FindToolchain(t.Context())
	require.NoError(t, err)
	path, err := toolchain.WriteOverlay(filepath.Join(t.TempDir(), "new", "folder"))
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
	toolchain, err := Command{}.FindToolchain(t.Context())
	require.NoError(t, err)
	for _, name := range []string{"overlay.json", copyName(edits[0].file)} {
		dir := t.TempDir()
		file := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(file, []byte(`{"Replace": {"/src/a.go": "/b.go"}}`), 0o600))
		_, err = toolchain.WriteOverlay(dir)
		require.ErrorContains(t, err, file+" exists")
		require.NoError(t, os.Remove(file))
		for range 2 {
			_, err = toolchain.WriteOverlay(dir)
			require.NoError(t, err)
		}
	}
}

func TestOverlayRejectsChangedRuntime(t *testing.T) {
	root := t.TempDir()
	for _, e := range edits {
		require.NoError(t, os.MkdirAll(filepath.Dir(e.path(root)), 0o755))
		require.NoError(t, os.WriteFile(e.path(root), []byte("package runtime\n"), 0o600))
	}
	dir := filepath.Join(t.TempDir(), "overlay")
	_, err := Toolchain{Root: root, Version: "go1.99.0"}.WriteOverlay(dir)
	require.ErrorContains(t, err, "the sources of go1.99.0 do not fit the replay build; use Go 1.26 or 1.27:\n")
	require.ErrorContains(t, err, `runtime/select.go has "j := cheaprandn(uint32(norder + 1))" 0 times, want once`)
	require.NoDirExists(t, dir)
}

func TestOverlayReachesDownloadedToolchain(t *testing.T) {
	command := Command{Dir: t.TempDir()}
	toolchain, err := command.FindToolchain(t.Context())
	require.NoError(t, err)
	if !toolchain.Downloaded {
		command.Env = []string{"GOMODCACHE=" + filepath.Dir(toolchain.Root)}
	}
	command.Toolchain, err = command.FindToolchain(t.Context())
	require.NoError(t, err)
	require.True(t, command.Toolchain.Downloaded)

	overlay := filepath.Join(command.Dir, "overlay.json")
	removed := filepath.Join(command.Toolchain.Root, "src", "errors", "join.go")
	require.NoError(t, os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {%q: ""}}`, removed), 0o600))
	files, err := command.Run(t.Context(), "list", "-overlay", overlay, "-f", "{{.GoFiles}}", "errors")
	require.NoError(t, err)
	require.Contains(t, files, "errors.go")
	require.NotContains(t, files, "join.go")
}
