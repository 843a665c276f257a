package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestSoakSavesOneScheduleForAnOldProblem(t *testing.T) {
	testutil.Long(t)
	writeOldBuild(t, oldRunsAsUsual)
	require.NoError(t, os.WriteFile("go.mod", []byte("// Created by stormwatch init\nmodule shop\n"), 0o600))
	soak := []string{"soak", "--manager", "dying", "--seeds", "3-5", "--workers", "1", "--against", "old", "--out", "my night"}
	got := call(t.Context(), soak...)
	require.Regexp(t, `old: .*3 runs, such as seed 3\)\n  again: .*'my night/failures/no-crash-dying-3.txt'`, got.stdout)
	require.Contains(t, got.stdout, `add Schedules: "testdata/failures" to the scenarios.Options in main_test.go, and then run:`)

	// A resumed soak writes no second file, and its report names the faults of the earlier runs too.
	results := regexp.MustCompile(`.*\n`).FindString(readText(t, "my night/runs.jsonl"))
	require.NoError(t, os.WriteFile("my night/runs.jsonl", []byte(results), 0o600))
	require.NoError(t, os.WriteFile("main_test.go", []byte(`Schedules: "testdata/failures"`), 0o600))
	got = call(t.Context(), append(soak, "--resume", "--report", "soak.html")...)
	files, err := filepath.Glob("my night/failures/*")
	require.NoError(t, err)
	require.Equal(t, []string{"my night/failures/no-crash-dying-3.txt"}, files)
	rows := regexp.MustCompile(`href="#run=\d">[A-Z]\w+(, [\w ]+)*</a>`).FindAllString(readText(t, "soak.html"), -1)
	require.Len(t, rows, 3)

	advice := regexp.MustCompile(`as a regression test, run:\n  (.*)\n`).FindAllStringSubmatch(got.stdout, -1)
	require.Len(t, advice, 1, got.stdout)
	require.NoError(t, exec.CommandContext(t.Context(), "sh", "-c", advice[0][1]).Run())
	files, err = filepath.Glob("testdata/failures/no-crash-dying-3-*.txt")
	require.NoError(t, err)
	require.Len(t, files, 1)
	kept, err := schedule.Parse(readText(t, files[0]))
	require.NoError(t, err)
	require.EqualValues(t, 3, kept.Run.Seed)
	require.Equal(t, exitFailed, call(t.Context(), "try", files[0]).code)

	require.NoError(t, os.Remove("go.mod"))
	require.NotContains(t, call(t.Context(), "merge", "my night").stdout, "regression test")
}
