//go:build unix

package proc

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// output is what a program has printed.
type output struct {
	mu    sync.Mutex
	lines []string
}

func (o *output) add(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = append(o.lines, line)
}

func (o *output) count() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.lines)
}

func (o *output) await(t *testing.T, n int) {
	t.Helper()
	require.Eventually(t, func() bool { return o.count() >= n }, 20*time.Second, time.Millisecond)
}

func start(t *testing.T, command string) (*Program, *output) {
	t.Helper()
	out := &output{}
	p, err := Start(Options{Command: command, Dir: t.TempDir(), Output: out.add, Log: func(line string) { t.Log(line) }})
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	return p, out
}

// orphans is a shell script that leaves two orphaned processes, each in its own session. The first exits on SIGTERM, and the second ignores
// SIGTERM. Each prints its process ID.
const orphans = `(setsid sh -c 'echo $$; exec sleep 1000' &) ; (setsid sh -c 'trap "" TERM; echo $$; while :; do sleep 1000; done' &) ; `

func isRunning(id string) bool {
	n, err := strconv.Atoi(id)
	return err != nil || syscall.Kill(n, 0) == nil
}

func TestStoppingProgramKillsOrphans(t *testing.T) {
	testutil.SkipIfShort(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux lets a process adopt others")
	}
	testutil.NeedTool(t, "setsid")

	for name, end := range map[string]func(*Program){
		"End kills the orphans of a running program":  func(p *Program) { p.End(100 * time.Millisecond) },
		"Kill kills the orphans of a running program": func(p *Program) { p.Kill() },
		"End kills the orphans of a paused program":   func(p *Program) { p.Pause(); p.End(100 * time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			p, out := start(t, orphans+"sleep 1000")
			out.await(t, 2)
			end(p)
			for _, id := range out.lines {
				require.False(t, isRunning(id))
			}
		})
	}
}

// The test runs itself in a child process, which acts as the harness and starts a program with orphans. The parent then kills that child,
// and requires that the orphans exit too.
func TestKillingHarnessKillsOrphans(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux lets a process adopt others")
	}
	testutil.NeedTool(t, "setsid")

	const variable = "STORMWATCH_TEST_IDS"
	if file := os.Getenv(variable); file != "" {
		_, out := start(t, orphans+"sleep 1000")
		out.await(t, 2)
		require.NoError(t, os.WriteFile(file+".part", []byte(strings.Join(out.lines, " ")), 0o600))
		require.NoError(t, os.Rename(file+".part", file))
		select {}
	}
	file := filepath.Join(t.TempDir(), "ids")
	harness := exec.Command(os.Args[0], "-test.run", t.Name()+"$")
	harness.Env = append(os.Environ(), variable+"="+file)
	require.NoError(t, harness.Start())
	var ids []string
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(file)
		ids = strings.Fields(string(text))
		return len(ids) == 2
	}, 20*time.Second, time.Millisecond)
	require.True(t, isRunning(ids[0]) && isRunning(ids[1]))
	require.NoError(t, harness.Process.Kill())
	_ = harness.Wait()
	require.Eventually(t, func() bool { return !isRunning(ids[0]) && !isRunning(ids[1]) }, 20*time.Second, time.Millisecond)
}

func TestExitStatusIsReported(t *testing.T) {
	for command, how := range map[string]string{
		"exit 3":          "exit status 3",
		"exit 0":          "exit status 0",
		"kill -SEGV $$":   "signal: segmentation fault",
		"no-such-program": "exit status 127",
		"trap 'exit 7' TERM; echo; sleep 1000 & wait": "exit status 7",
	} {
		p, out := start(t, command)
		if strings.HasPrefix(command, "trap") {
			out.await(t, 1)
			p.End(time.Minute)
		}
		require.Equal(t, how, p.ExitStatus(), command)
		require.Equal(t, how == "exit status 0", p.Succeeded(), command)
	}
}

// Some shells run even a single command as a child process, and exit on SIGTERM before that child does. The child must still get the whole
// grace period to shut down.
func TestShellChildGetsFullGracePeriod(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	p, out := start(t, `sh -c 'trap "sleep 6; echo ended; exit" TERM; echo; while :; do sleep 0.1; done'; :`)
	out.await(t, 1)
	p.End(time.Minute)
	require.Equal(t, []string{"", "ended"}, out.lines)
}

func TestWriteLineReachesStdin(t *testing.T) {
	p, out := start(t, `while read -r line; do echo "got $line"; done`)
	require.NoError(t, p.WriteLine(`{"a": "b c"}`))
	out.await(t, 1)
	require.Equal(t, []string{`got {"a": "b c"}`}, out.lines)
}

// requireStalled checks that a program that prints constantly prints nothing after stop is called, and prints again after resume is called.
func requireStalled(t *testing.T, out *output, stop, resume func()) {
	t.Helper()
	out.await(t, 3)
	stop()
	const calm = 200 * time.Millisecond
	<-time.After(calm) // let the output that was printed before stop arrive
	before := out.count()
	<-time.After(calm)
	require.Equal(t, before, out.count())
	resume()
	out.await(t, before+3)
}

func TestPauseStopsAllProcesses(t *testing.T) {
	testutil.SkipIfShort(t)
	p, out := start(t, "(while :; do echo; sleep 0.01; done) & wait")
	requireStalled(t, out, p.Pause, p.Resume)
}

func TestHungDiskBlocksSync(t *testing.T) {
	p, out := start(t, "while :; do dd if=/dev/zero of=file count=1 conv=fsync 2>/dev/null; echo; done")
	if why := p.process.InterceptErr(); why != nil {
		t.Skip(why)
	}
	requireStalled(t, out, func() { require.NoError(t, p.HangDisk(true)) }, func() { require.NoError(t, p.HangDisk(false)) })
}

// Linux cannot sync /dev/null, so the error shows that the call has reached the kernel.
func TestSyncIsCarriedOut(t *testing.T) {
	p, out := start(t, "while :; do LC_ALL=C dd if=/dev/zero of=/dev/null count=1 conv=fsync 2>&1 | grep -c 'Invalid argument'; done")
	if why := p.process.InterceptErr(); why != nil {
		t.Skip(why)
	}
	requireStalled(t, out, func() { require.NoError(t, p.HangDisk(true)) }, func() { require.NoError(t, p.HangDisk(false)) })
	out.mu.Lock()
	defer out.mu.Unlock()
	require.NotContains(t, out.lines, "0")
}

func TestOnlySignalStatusesAreNamed(t *testing.T) {
	for command, want := range map[string]string{"exit 255": "exit status 255", "kill -9 $$": "signal: killed"} {
		p, _ := start(t, command)
		require.Equal(t, want, p.ExitStatus())
	}
}
