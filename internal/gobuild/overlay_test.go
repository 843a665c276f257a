package gobuild

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func readReplacements(t *testing.T, path string) map[string]string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var overlay struct{ Replace map[string]string }
	require.NoError(t, json.Unmarshal(text, &overlay))
	return overlay.Replace
}

func TestEditsApplyToInstalledGo(t *testing.T) {
	toolchain, err := Command{}.FindToolchain(t.Context())
	require.NoError(t, err)
	path, err := toolchain.WriteOverlay(filepath.Join(t.TempDir(), "new", "folder"))
	require.NoError(t, err)
	edited, err := toolchain.editSources(allEdits)
	require.NoError(t, err)

	replaced := readReplacements(t, path)
	require.Len(t, replaced, len(edited))
	for original, edited := range replaced {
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
	for _, name := range []string{"overlay.json", copyName(allEdits[0].file)} {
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

func writeSource(t *testing.T, toolchain Toolchain, file, text string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(toolchain.sourcePath(file)), 0o755))
	require.NoError(t, os.WriteFile(toolchain.sourcePath(file), []byte(text), 0o600))
}

func TestOtherEditsStayIfStreaksDoNotFit(t *testing.T) {
	installed, err := Command{}.FindToolchain(t.Context())
	require.NoError(t, err)
	newer := Toolchain{Root: t.TempDir()}
	for _, e := range allEdits {
		source, err := os.ReadFile(installed.sourcePath(e.file))
		require.NoError(t, err)
		writeSource(t, newer, e.file, strings.ReplaceAll(string(source), "return casi, recvOK", "return casi, received"))
	}

	dir := t.TempDir()
	_, err = installed.WriteOverlay(dir)
	require.NoError(t, err)
	path, err := newer.WriteOverlay(dir)
	require.NoError(t, err)

	replaced := readReplacements(t, path)
	require.NotContains(t, replaced, newer.sourcePath("runtime/chan.go"))
	for _, e := range requiredEdits {
		text, err := os.ReadFile(replaced[newer.sourcePath(e.file)])
		require.NoError(t, err)
		require.Contains(t, string(text), e.changes[0].new)
		require.NotRegexp(t, "stormwatchStreak|stormwatchCountClosed|onLap", string(text), e.file)
	}

	_, err = installed.WriteOverlay(dir)
	require.NoError(t, err, "one folder serves both in turn")
}

func TestOverlayRejectsChangedRuntime(t *testing.T) {
	newer := Toolchain{Root: t.TempDir(), Version: "go1.99.0"}
	for _, e := range allEdits {
		writeSource(t, newer, e.file, "package runtime\n")
	}
	dir := filepath.Join(t.TempDir(), "overlay")
	_, err := newer.WriteOverlay(dir)
	require.ErrorContains(t, err, "the sources of go1.99.0 do not fit the replay build; use Go 1.27:\n")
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
