package config_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/tiproxy/config"
)

// waitTimeout is how long a test waits for something that must happen. It is generous, so that the tests pass on slow machines.
const waitTimeout = 20 * time.Second

const (
	alphaOnly    = "[[proxy.backend-clusters]]\nname = \"alpha\"\npd-addrs = \"127.0.0.1:1\"\n"
	alphaAndBeta = alphaOnly + "[[proxy.backend-clusters]]\nname = \"beta\"\npd-addrs = \"127.0.0.1:1,127.0.0.1:2\"\n"
)

// runningWatcher holds the updates and errors of a config.Watcher that runs in the background, and a function that stops the watcher.
type runningWatcher struct {
	updates chan []manager.Target
	reports chan error
	stop    func() error
}

func startWatcher(t *testing.T, w config.Watcher) *runningWatcher {
	t.Helper()
	f := &runningWatcher{updates: make(chan []manager.Target), reports: make(chan error, 100)}
	w.Settle = 20 * time.Millisecond
	w.Report = func(err error) { f.reports <- err }
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- w.Run(ctx, f.updates) }()
	f.stop = func() error {
		cancel()
		for range f.updates {
			continue
		}
		return <-ended
	}
	t.Cleanup(func() { cancel() })
	return f
}

// next waits for the watcher's next update, and returns the names of the update's clusters, separated by spaces.
func (w *runningWatcher) next(t *testing.T) string {
	t.Helper()
	select {
	case targets, ok := <-w.updates:
		require.True(t, ok, "the watcher ended")
		var names []string
		for _, target := range targets {
			names = append(names, target.Cluster)
		}
		return strings.Join(names, " ")
	case <-time.After(waitTimeout):
		require.Fail(t, "no update came")
		return ""
	}
}

func (w *runningWatcher) report(t *testing.T) error {
	t.Helper()
	select {
	case err := <-w.reports:
		return err
	case targets := <-w.updates:
		require.Fail(t, "an update came where a report was due", "%v", targets)
	case <-time.After(waitTimeout):
		require.Fail(t, "no report came")
	}
	return nil
}

func write(t *testing.T, file, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
}

// replace saves a file as an editor does: it renames a new file to the name of the old one.
func replace(t *testing.T, file, text string) {
	t.Helper()
	write(t, file+".swp", text)
	require.NoError(t, os.Rename(file+".swp", file))
}

func TestWatcherSeesWritesAndRenames(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tiproxy.toml")
	write(t, file, alphaOnly)
	f := startWatcher(t, config.Watcher{File: file, Recheck: time.Hour})
	require.Equal(t, "alpha", f.next(t))
	write(t, file, alphaAndBeta)
	require.Equal(t, "alpha beta", f.next(t))
	replace(t, file, alphaOnly)
	require.Equal(t, "alpha", f.next(t))
	replace(t, file, alphaAndBeta)
	require.Equal(t, "alpha beta", f.next(t), "the new file must be watched like the old one")
	replace(t, file, "proxy.pd-addrs = ''")
	require.Empty(t, f.next(t), "no clusters are a legal configuration")
	require.ErrorIs(t, f.stop(), context.Canceled)
}

func TestWatcherSeesConfigMapUpdate(t *testing.T) {
	dir := t.TempDir()
	mount := func(version, text string) {
		require.NoError(t, os.Mkdir(filepath.Join(dir, version), 0o700))
		write(t, filepath.Join(dir, version, "tiproxy.toml"), text)
		require.NoError(t, os.Symlink(version, filepath.Join(dir, "..data_tmp")))
		require.NoError(t, os.Rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data")))
	}
	mount("..v1", alphaOnly)
	file := filepath.Join(dir, "tiproxy.toml")
	require.NoError(t, os.Symlink(filepath.Join("..data", "tiproxy.toml"), file))
	f := startWatcher(t, config.Watcher{File: file, Recheck: time.Hour})
	require.Equal(t, "alpha", f.next(t))
	mount("..v2", alphaAndBeta)
	require.Equal(t, "alpha beta", f.next(t))
}

func TestWatcherRechecksSymlinkedFile(t *testing.T) {
	elsewhere := filepath.Join(t.TempDir(), "real.toml")
	write(t, elsewhere, alphaOnly)
	file := filepath.Join(t.TempDir(), "tiproxy.toml")
	require.NoError(t, os.Symlink(elsewhere, file))
	f := startWatcher(t, config.Watcher{File: file, Recheck: 30 * time.Millisecond})
	require.Equal(t, "alpha", f.next(t))
	write(t, elsewhere, alphaAndBeta)
	require.Equal(t, "alpha beta", f.next(t))
}

func TestWatcherReportsAndSkipsInvalidFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tiproxy.toml")
	f := startWatcher(t, config.Watcher{File: file, Recheck: time.Hour})
	require.ErrorIs(t, f.report(t), os.ErrNotExist)
	write(t, file, alphaOnly)
	require.Equal(t, "alpha", f.next(t))

	replace(t, file, alphaAndBeta+alphaOnly)
	err := f.report(t)
	var wrong *config.Error
	require.ErrorAs(t, err, &wrong)
	require.Equal(t, file, wrong.File)
	require.Equal(t, "alpha", wrong.Cluster)
	require.Equal(t, 8, wrong.Line)

	require.NoError(t, os.Remove(file))
	require.ErrorIs(t, f.report(t), os.ErrNotExist)
	replace(t, file, alphaAndBeta)
	require.Equal(t, "alpha beta", f.next(t))
	select {
	case err := <-f.reports:
		require.NoError(t, err, "each fault is reported once")
	default:
	}
}

func TestWatcherFailsOnMissingDirectory(t *testing.T) {
	f := startWatcher(t, config.Watcher{File: filepath.Join(t.TempDir(), "none", "tiproxy.toml")})
	require.ErrorContains(t, f.stop(), "tiproxy.toml")
}

func TestManagerFollowsConfigFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tiproxy.toml")
	write(t, file, alphaAndBeta)
	m, err := manager.New(manager.Config{Prefixes: []string{"/topology/tidb/"}})
	require.NoError(t, err)
	defer func() { require.NoError(t, m.Close()) }()
	f := startWatcher(t, config.Watcher{File: file, Recheck: time.Hour})
	refused := make(chan error, 1)
	followed := make(chan error, 1)
	go func() { followed <- m.Follow(t.Context(), f.updates, func(err error) { refused <- err }) }()
	managed := func(want ...string) {
		t.Helper()
		require.Eventually(t, func() bool {
			return strings.Join(m.Clusters(), " ") == strings.Join(want, " ")
		}, waitTimeout, 5*time.Millisecond, "%v", want)
	}
	managed("alpha", "beta")
	beta, err := m.Cluster("beta")
	require.NoError(t, err)

	// Rewrite the file with the same clusters and addresses in another order, which must not restart them. The new cluster gamma shows when
	// the manager has applied the file.
	replace(t, file, `
[[proxy.backend-clusters]]
name = "beta"
pd-addrs = "127.0.0.1:2,127.0.0.1:1"
[[proxy.backend-clusters]]
name = "gamma"
pd-addrs = "127.0.0.1:1"
[[proxy.backend-clusters]]
name = "alpha"
pd-addrs = "127.0.0.1:1"
`)
	managed("alpha", "beta", "gamma")
	_, err = beta.View()
	require.NoError(t, err, "a cluster that stays keeps its handles")

	replace(t, file, "[[proxy.backend-clusters]]\nname = \"delta\"\n")
	require.ErrorContains(t, f.report(t), "delta")
	managed("alpha", "beta", "gamma")
	replace(t, file, alphaOnly)
	managed("alpha")
	_, err = beta.View()
	require.ErrorIs(t, err, manager.ErrClusterGone)

	require.ErrorIs(t, f.stop(), context.Canceled)
	require.NoError(t, <-followed, "it ends with its channel")
	require.Empty(t, refused)
}

func TestEmptiedFileCountsOnlyAfterRecheck(t *testing.T) {
	const recheck = 300 * time.Millisecond
	for _, empty := range []string{"", "\ufeff\r\n"} {
		file := filepath.Join(t.TempDir(), "proxy.toml")
		require.NoError(t, os.WriteFile(file, []byte(alphaOnly), 0o600))
		quick := startWatcher(t, config.Watcher{File: file, Recheck: recheck})
		patient := startWatcher(t, config.Watcher{File: file, Recheck: time.Hour})
		require.Equal(t, "alpha", quick.next(t))
		require.Equal(t, "alpha", patient.next(t))

		emptied := time.Now()
		require.NoError(t, os.WriteFile(file, []byte(empty), 0o600))
		require.NotEqual(t, "alpha", quick.next(t))
		require.GreaterOrEqual(t, time.Since(emptied), recheck)

		require.NoError(t, os.WriteFile(file, []byte(alphaAndBeta), 0o600))
		require.Equal(t, "alpha beta", patient.next(t))
	}
}
