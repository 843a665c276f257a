package repotest

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Only a replay build repeats a seed exactly, so the test compares only those texts of a benchmark's picture that do not vary between runs.
// One seed is enough for those texts. All ten seeds run only with -update, which redraws the picture.
func TestGeneratedBenchPictureMatchesCommand(t *testing.T) {
	testutil.Long(t)
	const name = "docs/bench-failover.svg"
	const command = "bench --manager reference,naive --runs 10 --plot"
	require.Contains(t, readRepoFile(t, "README.md"), command)
	file := filepath.Join(t.TempDir(), "bench.svg")
	args := append(strings.Fields(command), file)
	if !*update {
		args = append(args, "--runs", "1")
	}

	var printed bytes.Buffer
	require.Zero(t, cli.Execute(t.Context(), catalogue(), args, &printed, &printed), printed.String())
	picture, err := os.ReadFile(file)
	require.NoError(t, err)
	updateFile(t, name, picture)

	saved := readRepoFile(t, name)
	require.Less(t, len(saved), 150_000)
	require.Equal(t, stableTexts(t, string(picture)), stableTexts(t, saved), "run make docs to redraw it")
}

var (
	measuredFigure = regexp.MustCompile(`(median|max|in|of|stale|up to) [\d.]+`)
	tickNumber     = regexp.MustCompile(`^[\d.]+$`)
)

// stableTexts returns the texts of an SVG picture without the measured figures and the numbers on the axis. What remains is the names of
// the cases and the managers, their bounds, and which managers never recover.
func stableTexts(t *testing.T, svg string) (texts []string) {
	t.Helper()
	for _, text := range captures(t, `>([^<]+)</text>`, svg) {
		if !tickNumber.MatchString(text) {
			texts = append(texts, measuredFigure.ReplaceAllString(text, "$1 N"))
		}
	}
	return texts
}
