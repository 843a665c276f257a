package gotest

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// loopResult is what a test of testdata/loops has done.
type loopResult struct {
	status int
	output string
}

// promises returns those with a status in the table.
func (r loopResult) promises(status string) (names []string) {
	for _, row := range regexp.MustCompile(`(?m)^ +`+status+`  +(\S+)`).FindAllStringSubmatch(r.output, -1) {
		names = append(names, row[1])
	}
	return names
}

func TestLoopsOnClosedChannelsArePaced(t *testing.T) {
	if !*patched {
		testutil.Unavailable(t, "the first build takes minutes: use -patched")
	}
	binary := buildPatched(t, "testdata/loops")
	execute := func(t *testing.T, pattern string, env ...string) loopResult {
		command := exec.CommandContext(t.Context(), binary, "-test.v", "-test.parallel=1", "-test.run="+pattern)
		command.Env = append(os.Environ(), env...)
		output, _ := command.CombinedOutput() // some tests must fail
		return loopResult{status: command.ProcessState.ExitCode(), output: string(output)}
	}
	const untilTick = "TestUntilTick/^(registers|lost-lease|no-flood)$"

	for name, env := range map[string]string{"one process": "ISOLATE=", "isolated": "ISOLATE=1"} {
		t.Run(name, func(t *testing.T) {
			r := execute(t, untilTick, env)
			require.Equal(t, 1, r.status, r.output)
			require.Equal(t, []string{"no-flood"}, r.promises("broken"), r.output)
			require.ElementsMatch(t, []string{"registers", "lost-lease"}, r.promises("kept"), r.output)
			require.Regexp(t, `a busy loop: it keeps reading a closed channel .* at loops_test.go:\d+`, r.output)
			require.Equal(t, 1, strings.Count(r.output, "broken promise"), r.output)
			require.NotContains(t, r.output, "in place of go test")
		})
	}

	t.Run("scenario", func(t *testing.T) {
		r := execute(t, "^TestScenario$")
		require.Equal(t, 1, r.status, r.output)
		require.Contains(t, r.output, "no crash: busy-loop in shop.spinsForEver")
		require.Contains(t, r.output, "may not replay exactly")
		require.Contains(t, r.output, "own keys: ", "the other checks judge the run")
	})

	t.Run("known", func(t *testing.T) {
		r := execute(t, untilTick, "KNOWN=no-flood")
		require.Zero(t, r.status, r.output)
		require.Equal(t, []string{"no-flood"}, r.promises("known"), r.output)
	})

	t.Run("waived", func(t *testing.T) {
		r := execute(t, untilTick, "WAIVE=no-flood")
		require.Zero(t, r.status, r.output)
		require.Contains(t, r.promises("kept"), "lost-lease", r.output)
	})

	t.Run("exited process", func(t *testing.T) {
		r := execute(t, "TestAfterExit/^expires$")
		require.Zero(t, r.status, r.output)
		require.Equal(t, []string{"expires"}, r.promises("kept"), r.output)
	})

	t.Run("only in the survey", func(t *testing.T) {
		r := execute(t, "TestGlobalMutex/^registers$")
		require.Equal(t, []string{"no-flood"}, r.promises("broken"), r.output)
		require.Equal(t, []string{"registers"}, r.promises("kept"), r.output)
	})

	t.Run("finite", func(t *testing.T) {
		r := execute(t, "TestPolling/^(registers|no-flood)$")
		require.Zero(t, r.status, r.output)
		require.ElementsMatch(t, []string{"registers", "no-flood"}, r.promises("kept"), r.output)
	})

	t.Run("outside package contract", func(t *testing.T) {
		r := execute(t, "TestLongLoopInChaos")
		require.Zero(t, r.status, r.output)
	})
}
