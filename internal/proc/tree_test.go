//go:build unix

package proc

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// portableEnv is the environment variable that makes the guardian, the helper process that supervises a program, list processes as it does
// on macOS. The guardian starts in an init function, so the variable is read in a package-level initializer, which runs earlier.
const portableEnv = "STORMWATCH_TEST_PORTABLE"

var _ = func() bool {
	if os.Getenv(portableEnv) != "" {
		system = portable
	}
	return true
}()

// onEachSystem runs a test twice: with this system's way of listing processes, and with the portable way that macOS uses.
func onEachSystem(t *testing.T, test func(t *testing.T)) {
	testutil.SkipIfShort(t)
	t.Run("holds when processes are listed in this system's own way", test)
	t.Run("holds when processes are listed with ps as on macOS", func(t *testing.T) {
		testutil.NeedTool(t, "ps")
		native := system
		t.Cleanup(func() { system = native })
		system = portable
		t.Setenv(portableEnv, "yes")
		test(t)
	})
}

func requireGone(t *testing.T, id string) {
	t.Helper()
	require.False(t, slices.ContainsFunc(system.list(), func(p process) bool { return strconv.Itoa(p.id) == id }), "process %s runs", id)
}

// service is a shell command that prints its process ID, and prints "term" for each SIGTERM. It exits about 0.3 s after a SIGTERM. Without
// one it exits after 20 s, so that a failed test leaves no process behind.
const service = `sh -c 'trap "echo term; n=197" TERM; echo $$; n=0; while [ $n -lt 200 ]; do sleep 0.1; n=$((n+1)); done; echo ended'`

func TestProgramBehindScriptGetsOneSIGTERM(t *testing.T) {
	onEachSystem(t, func(t *testing.T) {
		for _, script := range []string{service + "; :", "trap : TERM; " + service + "; :", "(" + service + " &); sleep 20"} {
			p, out := start(t, script)
			out.await(t, 1)
			p.End(time.Minute)
			require.Equal(t, []string{"term", "ended"}, out.lines[1:], script)
			requireGone(t, out.lines[0])
		}
	})
}

func TestOrphanInGroupIsKilled(t *testing.T) {
	const stubborn = `(sh -c 'trap "" TERM; echo $$; exec sleep 20 >/dev/null 2>&1' &); sleep 20`
	onEachSystem(t, func(t *testing.T) {
		for _, end := range []func(*Program){(*Program).Kill, func(p *Program) { p.End(100 * time.Millisecond) }} {
			p, out := start(t, stubborn)
			out.await(t, 1)
			end(p)
			requireGone(t, out.lines[0])
		}
	})
}

func TestPauseStopsOrphanInGroup(t *testing.T) {
	onEachSystem(t, func(t *testing.T) {
		p, out := start(t, "(for i in $(seq 1000); do echo; sleep 0.01; done &); sleep 20")
		requireStalled(t, out, p.Pause, p.Resume)
	})
}

func TestContainerEngineIsFoundByName(t *testing.T) {
	onEachSystem(t, func(t *testing.T) {
		engine := filepath.Join(t.TempDir(), "podman")
		require.NoError(t, os.Symlink("/bin/sh", engine))
		p, out := start(t, shell.Quote(engine)+" -c 'echo; sleep 20; :'; :")
		out.await(t, 1)
		require.Equal(t, "podman", p.Container())
	})
}
