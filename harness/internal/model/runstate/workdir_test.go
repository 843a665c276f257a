package runstate_test

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

func entries(t *testing.T, dir string) []string {
	t.Helper()
	all, err := os.ReadDir(dir)
	require.NoError(t, err)
	var names []string
	for _, e := range all {
		names = append(names, e.Name())
	}
	return names
}

func TestRunDirsAreUniqueAndReleased(t *testing.T) {
	parent := t.TempDir()
	first, release, err := runstate.MakeDir(parent)
	require.NoError(t, err)
	second, releaseSecond, err := runstate.MakeDir(parent)
	require.NoError(t, err)
	require.NotEqual(t, first, second)
	require.Len(t, second, len(first), "names have one length")
	require.NoError(t, os.WriteFile(filepath.Join(first, "data"), []byte("x"), 0o600))
	require.NoError(t, release())
	require.NoDirExists(t, first)
	require.DirExists(t, second)
	require.NoError(t, releaseSecond())
	require.Empty(t, entries(t, parent))
}

// workdirParentEnv is the environment variable that tells the child process of TestMakeDirSweepsAbandonedDirs where to make a directory.
const workdirParentEnv = "STORMWATCH_TEST_WORKDIR_PARENT"

func TestMakeDirSweepsAbandonedDirs(t *testing.T) {
	if parent := os.Getenv(workdirParentEnv); parent != "" {
		dir, _, err := runstate.MakeDir(parent)
		require.NoError(t, err)
		require.NoError(t, os.Mkdir(filepath.Join(dir, "alpha"), 0o700))
		fmt.Println(dir)
		select {}
	}
	parent := t.TempDir()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), workdirParentEnv+"="+parent)
	out, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	scanner := bufio.NewScanner(out)
	require.True(t, scanner.Scan())
	left := scanner.Text()

	other, release, err := runstate.MakeDir(parent)
	require.NoError(t, err)
	require.DirExists(t, left, "it belongs to a living process")
	require.NoError(t, release())
	require.NoError(t, child.Process.Kill())
	require.Error(t, child.Wait())
	require.DirExists(t, left)
	// Add two more directories that Make must remove. The owner of the first was killed while removing it, and the owner of the second was
	// killed before locking it.
	require.NoError(t, os.MkdirAll(filepath.Join(parent, "stormwatch-dead-00000000000000aa", "alpha"), 0o700))
	require.NoError(t, os.Mkdir(filepath.Join(parent, "stormwatch-run-000077"), 0o700))
	// Make must keep this directory, because its name is not one that Make generates.
	require.NoError(t, os.Mkdir(filepath.Join(parent, "stormwatch-run-mine"), 0o700))

	next, release, err := runstate.MakeDir(parent)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{filepath.Base(next), "stormwatch-run-mine"}, entries(t, parent))
	require.NotEqual(t, other, left)
	require.NoError(t, release())
}

func TestConcurrentMakeDirKeepsLiveDirs(t *testing.T) {
	parent := t.TempDir()
	var making sync.WaitGroup
	for i := range 8 {
		making.Go(func() {
			for range 50 {
				dir, release, err := runstate.MakeDir(parent)
				if err != nil {
					t.Error(err)
					return
				}
				file := filepath.Join(dir, "mine")
				if err := os.WriteFile(file, []byte{byte(i)}, 0o600); err != nil {
					t.Error(err)
				}
				if data, err := os.ReadFile(file); err != nil || len(data) != 1 || data[0] != byte(i) {
					t.Errorf("%s has %v (%v), want what was written", file, data, err)
				}
				if err := release(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	making.Wait()
	require.Empty(t, entries(t, parent))
}

func TestMakeDirReportsUnusableParent(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	_, _, err := runstate.MakeDir(missing)
	require.ErrorContains(t, err, "a directory for the run's data in "+missing+":")
	require.ErrorIs(t, err, os.ErrNotExist)
	t.Setenv("TMPDIR", missing)
	_, _, err = runstate.MakeDir("")
	require.ErrorContains(t, err, missing+" (TMPDIR)")

	if os.Geteuid() == 0 {
		t.Skip("root may write to a read-only directory")
	}
	readOnly := t.TempDir()
	require.NoError(t, os.Chmod(readOnly, 0o500))
	_, _, err = runstate.MakeDir(readOnly)
	require.ErrorIs(t, err, os.ErrPermission)
}

func TestAdviceNamesTheExhaustedResource(t *testing.T) {
	const dir = "/dev/shm/stormwatch-run-000000"
	full := runstate.WithResourceAdvice(errors.New("failed to create WAL: "+syscall.ENOSPC.Error()), dir)
	require.Regexp(t, "^/dev/shm is too small .* set TMPDIR .*: failed to create WAL", full)
	require.ErrorContains(t, runstate.WithResourceAdvice(syscall.ENOMEM, dir), "not with ulimit -v")
	require.Equal(t, os.ErrClosed, runstate.WithResourceAdvice(os.ErrClosed, dir))
}

func TestAdviceNamesTheFolderBehindALink(t *testing.T) {
	link := filepath.Join(t.TempDir(), "5")
	require.NoError(t, os.Symlink("/dev/shm/stormwatch-run-000003", link))
	full := runstate.WithResourceAdvice(syscall.ENOSPC, filepath.Join(link, "stormwatch-run-000000"))
	require.Regexp(t, "^/dev/shm is too small", full)
}
