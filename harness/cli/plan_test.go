//go:build unix

package cli

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestOneFailedStartStopsNoOtherRun(t *testing.T) {
	failedStart := &harness.Result{Outcome: record.NotJudged, Usage: true}
	passed := &harness.Result{Outcome: record.Passed, Verdicts: []record.Verdict{{Outcome: record.Passed}}}
	require.False(t, neverStarts([]*harness.Result{failedStart}, 2), "the other run may start")
	require.False(t, neverStarts([]*harness.Result{passed, failedStart, failedStart}, 2))
	require.True(t, neverStarts([]*harness.Result{failedStart, failedStart}, 2))
}

func TestEveryScenarioHasARowAfterAFailedStart(t *testing.T) {
	testutil.Long(t)
	t.Chdir(t.TempDir())
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // fewer parallel runs than scenarios
	scenarios := catalogue().inProcessScenarios()
	require.Greater(t, len(scenarios), runner.Engine{Kind: runner.Embedded}.Parallelism())
	r := call(t.Context(), append([]string{
		"run", "--exec", "exit 3 # {alpha}", "--json", "runs.json", "--junit", "runs.xml", "--record", "runs.jsonl",
	}, scenarios...)...)
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stdout, "not judged: not run, since the program could not be tested in ")
	read := func(name string) string {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		return string(content)
	}
	require.Len(t, readLines(t, read("runs.json")), len(scenarios))
	require.Equal(t, len(scenarios), strings.Count(read("runs.xml"), "<testcase "))
	require.Equal(t, len(scenarios), strings.Count(read("runs.jsonl"), "\n"))
	for _, name := range scenarios {
		require.Regexp(t, `(?m)^`+name+` +embedded `, r.stdout)
	}
}
