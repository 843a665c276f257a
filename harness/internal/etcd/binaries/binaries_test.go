package binaries

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/shell"
)

// fakeGoCommand puts a fake go command on the PATH, which runs the given shell script. In the script, $out is the file to build. The
// returned function counts the calls of the command.
func fakeGoCommand(t *testing.T, script string) (calls func() int) {
	t.Helper()
	dir := t.TempDir()
	noted := filepath.Join(dir, "calls")
	text := "#!/bin/sh\necho $* >> " + shell.Quote(noted) + "\nwhile [ \"$1\" != -o ]; do shift; done; out=$2\n" + script + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), []byte(text), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func() int {
		text, err := os.ReadFile(noted)
		require.NoError(t, err)
		return strings.Count(string(text), "\n")
	}
}

func TestConcurrentBuildsCompileOnce(t *testing.T) {
	calls := fakeGoCommand(t, `case $(cat go.mod) in *"server/v3 v3.5.21"*) cp go.mod "$out" ;; *) exit 1 ;; esac`)
	s := Store{filepath.Join(t.TempDir(), "new")}
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() {
			path, err := s.Build(t.Context(), "3.5.21", nil)
			if err != nil || path != s.Path("3.5.21") {
				t.Errorf("%s, %v", path, err)
			}
		})
	}
	all.Wait()
	require.Equal(t, 1, calls())
	versions, err := s.List()
	require.NoError(t, err)
	require.Equal(t, []string{"3.5.21"}, versions)
	require.NoError(t, s.Remove("3.5.21"))
	require.ErrorIs(t, s.Remove("3.5.21"), os.ErrNotExist)
}

func TestFailedBuildExplainsAndCleansUp(t *testing.T) {
	for script, want := range map[string]string{
		"echo 'go: downloading x v1' >&2; echo 'main.go:6:2: dial tcp: no such host' >&2; exit 1": "etcd 3.5.21 could not be built; its " +
			"modules come from the module proxy (GOPROXY): go build: exit status 1: main.go:6:2: dial tcp: no such host",
		"echo 'go: x@v3.5.21: invalid version: unknown " +
			"revision server/v3.5.21' >&2; exit 1": "there is no etcd 3.5.21 on the module proxy (GOPROXY)",
	} {
		fakeGoCommand(t, script)
		s := Store{t.TempDir()}
		_, err := s.Build(t.Context(), "3.5.21", nil)
		require.EqualError(t, err, want)
		left, err := os.ReadDir(s.Dir)
		require.NoError(t, err)
		require.Len(t, left, 1, "the lock alone")
	}
	t.Setenv("PATH", t.TempDir())
	_, err := Store{t.TempDir()}.Build(t.Context(), "3.5.21", nil)
	require.EqualError(t, err,
		"etcd 3.5.21 must be built first: no Go toolchain is on the PATH; install Go, or download that etcd and "+
			"name its file with --etcd-binary")
}

func TestWaitingBuildCanBeCanceled(t *testing.T) {
	s := Store{t.TempDir()}
	release, err := s.lock(t.Context())
	require.NoError(t, err)
	defer release()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	_, err = s.Build(ctx, "3.5.21", nil)
	require.ErrorIs(t, err, context.Canceled)
}

func TestCheckRejectsUnbuildableVersions(t *testing.T) {
	for _, good := range []string{"3.5.0", "3.5.21", "3.6.0-rc.1"} {
		require.NoError(t, Check(good))
	}
	versions, err := Parse("v3.5.21, 3.6.17")
	require.NoError(t, err)
	require.Equal(t, []string{"3.5.21", "3.6.17"}, versions)
	require.ErrorContains(t, Check("3.4.23"), "name a binary of it instead")
	for _, bad := range []string{"", "v3.5.21", "3.5", "../3.5.21", "latest"} {
		require.ErrorContains(t, Check(bad), "not an etcd version such as 3.5.21")
	}
}
