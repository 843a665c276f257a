package repotest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// longRunning matches the documented commands that take many minutes or hours by design. In the nightly tier (-all), the test interrupts
// them with Ctrl-C after their first result.
var longRunning = regexp.MustCompile(`^stormwatch (soak|bench|run --etcd) `)

// fewRuns matches the soaks and benchmarks that are short enough to finish, so that a page can show their whole result.
var fewRuns = regexp.MustCompile(` (--runs (5|10)|--seeds 1-5)( |$)`)

// firstResult matches a progress line such as "[1/20] ", which shows that a run or a row of a benchmark has finished. For a soak, the test
// counts the saved results instead.
var firstResult = regexp.MustCompile(`(?m)^\[[1-9]\d*/\d+\] `)

// foreground gives a command its own process group, since a terminal signals the whole group.
var foreground = &syscall.SysProcAttr{Setpgid: true}

// interrupt starts a command, and sends it Ctrl-C once it has printed or saved a result. The command must then print a summary and exit
// with status 3.
func (s *shell) interrupt(t *testing.T, name string, args ...string) {
	t.Helper()
	file, err := os.CreateTemp(t.TempDir(), "printed")
	require.NoError(t, err)
	defer file.Close()
	output, before := outputFile{file}, s.countSoakRuns(t)
	c := exec.Command(name, args...)
	c.Dir, c.Stdout, c.Stderr = s.dir, file, file
	c.SysProcAttr = foreground
	require.NoError(t, c.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = c.Wait() // the exit status is checked below
	}()
	defer func() {
		_ = c.Process.Kill() // fails harmlessly if the command has already exited
		<-ended
	}()
	timeout := time.After(commandTimeout())
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for s.countSoakRuns(t) == before && (args[0] == "soak" || !firstResult.MatchString(output.String())) {
		select {
		case <-ticker.C:
		case <-ended:
			require.FailNow(t, "early", "%v has ended before Ctrl-C: %s", args, output)
		case <-timeout:
			require.FailNow(t, "late", "%v has no result after %v: %s", args, commandTimeout(), output)
		}
	}
	require.NoError(t, syscall.Kill(-c.Process.Pid, syscall.SIGINT))
	select {
	case <-ended:
	case <-time.After(time.Minute):
		require.FailNow(t, "late", "%v did not end in a minute after Ctrl-C: %s", args, output)
	}
	s.output = output.String()
	require.Equal(t, 3, c.ProcessState.ExitCode(), "%v: %s", args, s.output)
	require.Regexp(t, `interrupted after [1-9]`, s.output, args)
	require.Regexp(t, `(?m)^(soak of|CASE|SCENARIO) `, s.output, "%v prints no summary", args)
}

// countSoakRuns counts the runs that soaks have saved in the current folder.
func (s *shell) countSoakRuns(t *testing.T) (runs int) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(s.dir, "*", "runs.jsonl"))
	require.NoError(t, err)
	for _, file := range files {
		lines, err := os.ReadFile(file)
		require.NoError(t, err)
		runs += strings.Count(string(lines), "\n")
	}
	return runs
}
