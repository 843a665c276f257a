package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestFullStdoutExitsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("this system has no /dev/full")
	}
	defer full.Close()
	for _, args := range [][]string{
		{"run", "calm"},
		{"run", "calm", "--json", "-"},
		{"try", "HangDisk(alpha/leader) for 1s"},
		{"bench", "--runs", "1", "--case", "leader-killed", "--manager", "polling"},
		{"list"},
		{"list", "--faults"},
		{"version"},
		{"--version"},
		{"--help"},
	} {
		cmd := cliCommand(t, args...)
		cmd.Stdout = full
		c := runToEnd(t, cmd)
		require.Equal(t, exitNotJudged, c.code, args)
		require.Contains(t, c.stderr, "write the ", args)
		require.Contains(t, c.stderr, "no space left on device", args)
	}
}

func TestFullJSONOutputExitsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("this system has no /dev/full")
	}
	c := runToEnd(t, cliCommand(t, "run", "calm", "hung-leader", "--json", "/dev/full"))
	require.Equal(t, exitNotJudged, c.code, c.stderr)
	require.Contains(t, c.stderr, "write the results: write /dev/full: no space left on device")
	require.Regexp(t, `(?m)^calm +virtual +polling +counters +- +- +passed`, c.stdout)
	require.NotContains(t, c.stdout, "hung-leader", "nobody would have had its results")
}

// requireNotJudged requires that a command which ran the scenario calm ended with "not judged", and printed the cause in the line that
// names the run.
func requireNotJudged(t *testing.T, c callResult, engine, cause string) {
	t.Helper()
	require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
	require.Regexp(t, `(?m)^calm +`+engine+` +polling +counters +- +- +not judged`, c.stdout)
	require.Regexp(t, `(?m)^calm on `+engine+` with the manager polling: not judged: .*`+cause, c.stdout)
	require.Regexp(t, `(?m)^\[\d/\d\] calm on `+engine+` not judged in \d+\.\ds: .*`+cause, c.stderr)
	require.NotContains(t, c.stdout, "FAILED")
	require.Contains(t, c.stdout, "0 passed, 0 failed, 1 not judged")
}

func TestMissingTempDirIsNotJudged(t *testing.T) {
	cmd := cliCommand(t, "run", "calm", "--engine", embeddedName)
	cmd.Env = append(cmd.Env, "TMPDIR=/no/such/folder")
	c := runToEnd(t, cmd)
	requireNotJudged(t, c, embeddedName, `/no/such/folder \(TMPDIR\): .*no such file or directory`)
}

// cliOnTmpfs makes a process that runs the command with a new file system mounted on a directory. No other process sees that file system.
func cliOnTmpfs(t *testing.T, on, options string, args ...string) *exec.Cmd {
	t.Helper()
	return commandOnTmpfs(t, on, options, append([]string{cliCommand(t).Path}, args...)...)
}

// commandOnTmpfs is like cliOnTmpfs, for any command line.
func commandOnTmpfs(t *testing.T, on, options string, words ...string) *exec.Cmd {
	t.Helper()
	unshare := []string{"unshare", "--mount"}
	if os.Geteuid() != 0 {
		unshare = append(unshare, "--map-root-user")
	}
	if out, err := exec.Command(unshare[0], append(unshare[1:], "mount", "-t", "tmpfs", "none", "/mnt")...).CombinedOutput(); err != nil {
		t.Skipf("this system does not allow private mounts: %v: %s", err, out)
	}
	cmd := cliCommand(t)
	script := `mount -t tmpfs -o "$0" none "$1" && shift && exec "$@"`
	outer := append(unshare, "sh", "-c", script, options, on)
	mounted := exec.Command(outer[0], append(outer[1:], words...)...)
	mounted.Env = cmd.Env
	return mounted
}

func TestReadOnlyTempDirIsNotJudged(t *testing.T) {
	dir := t.TempDir()
	cmd := cliOnTmpfs(t, dir, "ro", "run", "calm", "--engine", embeddedName)
	cmd.Env = append(cmd.Env, "TMPDIR="+dir)
	requireNotJudged(t, runToEnd(t, cmd), embeddedName, dir+` \(TMPDIR\): .*read-only file system`)
}

// fullSizes are tmpfs sizes that fill up at different points while a cluster starts: at a member's database, at that member's first
// commits, and at the next member's raft log.
var fullSizes = []string{"size=8k", "size=272k", "size=512k"}

func TestFullTempDirIsNotJudged(t *testing.T) {
	testutil.Long(t)
	for _, size := range fullSizes {
		dir := t.TempDir()
		cmd := cliOnTmpfs(t, dir, size, "run", "calm", "--engine", embeddedName)
		cmd.Env = append(cmd.Env, "TMPDIR="+dir)
		requireNotJudged(t, runToEnd(t, cmd), embeddedName, "no space left on device")
	}
}

func TestFullDiskPreservesExistingOutput(t *testing.T) {
	testutil.SkipIfShort(t)
	runs := filepath.Join(t.TempDir(), "runs.jsonl")
	require.Equal(t, exitPassed, call(t.Context(), "run", "calm", "--record", runs).code)
	merged := writeShard(t, soak.Shard{}, soak.Line{Seed: 2, Outcome: record.Passed})
	for _, words := range [][]string{{"report", runs, "--out"}, {"merge", merged, "--json"}, {"merge", merged, "--plot"}} {
		dir := t.TempDir()
		file := filepath.Join(dir, "old.svg")
		script := `echo precious > "$0"; head -c 1M /dev/zero > "$0.fill"; "$@" "$0"; code=$?; cat "$0"; exit $code`
		c := runToEnd(t, commandOnTmpfs(t, dir, "size=12k", append([]string{"sh", "-c", script, file, cliCommand(t).Path}, words...)...))
		require.Equal(t, exitNotJudged, c.code, c.stderr)
		require.Contains(t, c.stderr, file+": no space left on device")
		require.Contains(t, c.stdout, "precious\n")
	}
}

func TestFullDevShmIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	const memory = "/dev/shm"
	if _, err := os.Stat(memory); err != nil {
		t.Skip("this system has no " + memory)
	}
	for _, size := range fullSizes {
		cmd := cliOnTmpfs(t, memory, size, "run", "calm")
		cmd.Env = append(cmd.Env, "TMPDIR=")
		requireNotJudged(t, runToEnd(t, cmd), virtualName, "/dev/shm is too small .* set TMPDIR .*no space left on device")
	}
}
