package cli

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// runAndSignal starts the command, waits until it has printed that its first run is done, and then sends a signal to it and its children,
// as a terminal does. It blocks until the command has ended.
func runAndSignal(t *testing.T, signal syscall.Signal, args ...string) callResult {
	t.Helper()
	return signalAfterOneRun(t, signal, cliCommand(t, args...))
}

// signalAfterOneRun is runAndSignal for a prepared command.
func signalAfterOneRun(t *testing.T, signal syscall.Signal, cmd *exec.Cmd) callResult {
	t.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return afterOneRun(t, cmd, func() { require.NoError(t, syscall.Kill(-cmd.Process.Pid, signal)) })
}

// afterOneRun starts a command, waits until the command prints that its first run is done, and calls the function then. It blocks until the
// command has ended.
func afterOneRun(t *testing.T, cmd *exec.Cmd, then func()) callResult {
	t.Helper()
	var stdout bytes.Buffer
	stderr, err := cmd.StderrPipe()
	require.NoError(t, err)
	cmd.Stdout = &stdout
	require.NoError(t, cmd.Start())
	var errOut bytes.Buffer
	for sent := false; ; {
		piece := make([]byte, 4096)
		n, err := stderr.Read(piece)
		errOut.Write(piece[:n])
		if !sent && strings.Contains(errOut.String(), "[1/") {
			then()
			sent = true
		}
		if err != nil {
			break
		}
	}
	_ = cmd.Wait() // a non-zero exit code is not a test error; we return it
	return callResult{cmd.ProcessState.ExitCode(), stdout.String(), errOut.String()}
}

func TestInterruptedRunPrintsPartialResults(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for signal, engine := range map[syscall.Signal]string{
		syscall.SIGINT: virtualName, syscall.SIGTERM: embeddedName,
		syscall.SIGHUP: virtualName,
	} {
		cmd := cliCommand(t, "run", "calm", "--engine", engine, "--seeds", "1-100000", "--workers", "2")
		cmd.Env = append(cmd.Env, envEndlessSeeds+"=yes") // so that a run is in progress when the signal comes
		c := signalAfterOneRun(t, signal, cmd)
		require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
		require.Regexp(t, `(?m)^calm +`+engine+` +polling +counters +\d+ +- +- +not judged`, c.stdout)
		require.Regexp(t, `(?m)^[1-9]\d* passed, 0 failed, \d+ not judged$`, c.stdout)
		require.Contains(t, c.stdout, "not judged: interrupted")
		require.NotContains(t, c.stdout, "did not pass", "an interrupted run is no find")
		require.Regexp(t, `interrupted after [1-9]\d* of 100000 runs`, c.stderr)
	}
}

// A signal to the process group can reach a new child before the child has its own group. The child then ends before the command knows
// of the signal.
func TestSignalledChildCountsAsInterrupted(t *testing.T) {
	testutil.SkipIfShort(t)
	cmd := cliCommand(t, "run", "calm", "--manager", "dying")
	cmd.Env = append(cmd.Env, envCrashMode+"=hangup")
	c := runToEnd(t, cmd)
	require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
	require.Contains(t, c.stdout, "not judged: interrupted")
	require.Contains(t, c.stderr, "interrupted after 0 of 1 runs")
}

func TestInterruptedMatrixPrintsPartialResults(t *testing.T) {
	testutil.Long(t)
	many := strings.Repeat("calm,hung-leader,", 30) + "calm"
	results, runs := filepath.Join(t.TempDir(), "matrix.jsonl"), filepath.Join(t.TempDir(), "runs.jsonl")
	c := runAndSignal(t, syscall.SIGINT, "matrix", "--manager", "polling,watching", "--scenario", many, "--json", results, "--record", runs)
	require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
	require.Regexp(t, `(?m)^calm +\.`, c.stdout)
	require.Regexp(t, `(?m)^calm +$`, c.stdout, "the last row is empty")
	require.NotContains(t, c.stdout, "not judged: interrupted")
	require.Regexp(t, `interrupted after [1-9]\d* of 122 runs`, c.stderr)
	written, err := os.ReadFile(results)
	require.NoError(t, err)
	require.Contains(t, string(written), `"outcome":"passed"`)
	require.Len(t, mustReadRuns(t, runs), strings.Count(string(written), "\n"), "both files have the same runs")
}

func TestInterruptedExplainPrintsNothing(t *testing.T) {
	testutil.SkipIfShort(t)
	cmd := cliCommand(t, "explain", "calm", "--managers", "dying")
	cmd.Env = append(cmd.Env, envCrashMode+"=hangup")
	c := runToEnd(t, cmd)
	require.Equal(t, exitNotJudged, c.code, c.stderr)
	require.Empty(t, c.stdout)
	require.Contains(t, c.stderr, "interrupted after 0 of 1 runs")
}

func TestInterruptedBenchPrintsPartialResults(t *testing.T) {
	testutil.SkipIfShort(t)
	cmd := cliCommand(t, "bench", "--manager", "polling,dying", "--case", "leader-killed", "--runs", "2")
	// With one processor the runs follow each other, so both runs of "polling" have ended when "dying" sends the signal.
	cmd.Env = append(cmd.Env, envCrashMode+"=hangup", "GOMAXPROCS=1")
	c := runToEnd(t, cmd)
	require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
	require.Regexp(t, `(?m)^leader-killed +polling +2 +\d+\.\d{3}s`, c.stdout)
	require.Contains(t, c.stderr, "interrupted after 2 of 4 runs")
}

// An interrupted bench saves and plots the finished series of the manager "polling", and drops the runs in progress. Those runs are sure to
// be unfinished, because the view of "watching" stays stale for a minute of real time on a frozen member.
func TestInterruptedBenchSavesFinishedSeries(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	dir := t.TempDir()
	results, plot := filepath.Join(dir, "bench.jsonl"), filepath.Join(dir, "bench.svg")
	c := runAndSignal(t, syscall.SIGINT, "bench", "--engine", embeddedName, "--manager", "polling,watching", "--case", "member-frozen",
		"--runs", "2",
		"--json", results, "--plot", plot)
	require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
	require.Contains(t, c.stderr, "[1/2] member-frozen with the manager polling on embedded: 2 runs, ")
	require.Contains(t, c.stderr, "interrupted after 2 of 4 runs")
	require.Regexp(t, `(?m)^embedded +member-frozen +polling +2( +\d+\.\d{3}s){4} +`, c.stdout)
	require.NotContains(t, c.stdout, "watching", "a series of which nothing was measured has no row")
	lines, err := os.ReadFile(results)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(lines), "\n"), "nor has it a line")
	require.Contains(t, string(lines), `"engine":"embedded","manager":"polling","workload":"counters","runs":2,`)
	require.Equal(t, 2, strings.Count(string(lines), `{"seed":`))
	picture, err := os.ReadFile(plot)
	require.NoError(t, err)
	require.Regexp(t, `>member-frozen: Freeze\(alpha/\w+\), embedded</text>`, string(picture))
	require.Contains(t, string(picture), ">polling</text>")
	require.NotContains(t, string(picture), ">watching</text>")
}
