package workspace

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// loopResult holds the exit status and the output of a test in testdata/loops.
type loopResult struct {
	status int
	output string
}

// promises returns the names of the contract's promises that have the given status, such as "kept", in the printed table of results.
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
		output, _ := command.CombinedOutput() // some tests fail on purpose, and the caller checks the exit status
		return loopResult{status: command.ProcessState.ExitCode(), output: string(output)}
	}
	const untilTick = "TestUntilTick/^(registers|lost-lease|no-flood)$"

	for name, env := range map[string]string{
		"a busy loop breaks only the promise no-flood when all runs share one process":               "ISOLATE=",
		"a busy loop breaks only the promise no-flood when the runs are isolated in child processes": "ISOLATE=1",
	} {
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

	t.Run("a scenario reports an endless loop as busy-loop and still runs its other checks", func(t *testing.T) {
		r := execute(t, "^TestScenario$")
		require.Equal(t, 1, r.status, r.output)
		require.Contains(t, r.output, "no crash: busy-loop in shop.spinsForEver")
		require.Contains(t, r.output, "may not replay exactly")
		require.Contains(t, r.output, "own keys: ", "the other checks judge the run")
	})

	t.Run("a busy loop passes when the promise no-flood is listed as known", func(t *testing.T) {
		r := execute(t, untilTick, "KNOWN=no-flood")
		require.Zero(t, r.status, r.output)
		require.Equal(t, []string{"no-flood"}, r.promises("known"), r.output)
	})

	t.Run("a busy loop passes when the promise no-flood is waived", func(t *testing.T) {
		r := execute(t, untilTick, "WAIVE=no-flood")
		require.Zero(t, r.status, r.output)
		require.Contains(t, r.promises("kept"), "lost-lease", r.output)
	})

	t.Run("a loop that starts only after its process was killed breaks no promise", func(t *testing.T) {
		r := execute(t, "TestAfterExit/^expires$")
		require.Zero(t, r.status, r.output)
		require.Equal(t, []string{"expires"}, r.promises("kept"), r.output)
	})

	t.Run("a busy loop that occurs only in the first run still breaks the promise no-flood", func(t *testing.T) {
		r := execute(t, "TestGlobalMutex/^registers$")
		require.Equal(t, []string{"no-flood"}, r.promises("broken"), r.output)
		require.Equal(t, []string{"registers"}, r.promises("kept"), r.output)
	})

	t.Run("a loop that ends after 500000 reads is not paused and breaks no promise", func(t *testing.T) {
		r := execute(t, "TestPolling/^(registers|no-flood)$")
		require.Zero(t, r.status, r.output)
		require.ElementsMatch(t, []string{"registers", "no-flood"}, r.promises("kept"), r.output)
	})

	t.Run("a loop of 4 s is not paused in a test that does not use package contract", func(t *testing.T) {
		r := execute(t, "TestLongLoopInChaos")
		require.Zero(t, r.status, r.output)
	})
}
