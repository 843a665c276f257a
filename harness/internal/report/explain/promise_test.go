package explain

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestPagesNameOnlyExistingFunctions(t *testing.T) {
	for _, line := range codeRE.FindAllString(pages, -1) {
		for _, name := range strings.Fields(line)[1:] {
			require.Contains(t, snippets, " "+name+"(")
		}
	}
}

func TestExplanationShowsOnlyTheNeededHelpers(t *testing.T) {
	text := Promise{text: "Code: Hold"}.Explanation()

	var declared []string
	for _, match := range regexp.MustCompile(`(?m)^(?:func|type|var) (?:\(.*?\) )?(\w+)`).FindAllStringSubmatch(text, -1) {
		declared = append(declared, match[1])
	}
	require.Equal(t, []string{"Hold", "Lease", "errLost", "Pause", "Renew"}, declared)
}

func TestShownCodeCompiles(t *testing.T) {
	testutil.Long(t)
	dir := t.TempDir()
	// The code samples are added to this module through a build overlay, because they need the module's dependencies.
	packages := map[string]string{}
	for _, line := range codeRE.FindAllString(pages, -1) {
		names := strings.Fields(line)[1:]
		name := strings.Join(names, "-")
		file := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(file, []byte("package pasted\n\n"+codeOf(names)), 0o600))
		packages[filepath.Join("pasted", name, "code.go")] = file
	}

	overlay, err := json.Marshal(map[string]any{"Replace": packages})
	require.NoError(t, err)
	file := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(file, overlay, 0o600))

	output, err := exec.CommandContext(t.Context(), "go", "build", "-overlay", file, "./pasted/...").CombinedOutput()
	require.NoError(t, err, string(output))
	require.NotContains(t, string(output), "matched no packages")
}
