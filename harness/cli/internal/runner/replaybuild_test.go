package runner

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// ownMain is the main package of the stormwatch command, which these tests compile as a replay build.
const ownMain = module + "/cmd/stormwatch"

const module = "github.com/stormwatch/stormwatch"

func TestReplayBuildReplaysSeedExactly(t *testing.T) {
	if os.Getenv("STORMWATCH_REPLAY_BUILD") == "" {
		testutil.Unavailable(t, "make test-replay runs it: it builds the Go runtime and the program again")
	}
	cache := t.TempDir()
	b := replayBuild{main: ownMain, cache: cache}
	binary, err := b.build(t.Context())
	require.NoError(t, err)
	left, err := os.ReadDir(cache)
	require.NoError(t, err)
	require.Len(t, left, 1, "only the build itself stays")
	require.Equal(t, filepath.Join(cache, left[0].Name()), binary)

	w := Worker{Binary: binary}
	require.True(t, w.Replays())
	o := Spec{Scenario: ScenarioRef{Name: "leader-killed"}, Engine: Engine{Kind: Virtual}, Client: Client{Name: "reference"}, Seed: 7}
	digests := map[string]bool{}
	for i := range 3 {
		// The environment differs from run to run, as it does between a CI job and a laptop.
		t.Setenv("HOME", "/home/"+strings.Repeat("me", 20*i))
		t.Setenv(fmt.Sprint("SETTING_", i), "on")
		r := w.Run(t.Context(), o)
		require.Equal(t, record.Passed, r.Outcome, r.String())
		digests[r.Record.Digest()] = true
	}
	require.Len(t, digests, 1, "a seed gave two timelines")
}

func TestReplayBuildKeepsTheEnvironment(t *testing.T) {
	t.Setenv("HOME", "/home/me")
	w := Worker{Binary: "a replay build"}
	for _, e := range []Engine{{Kind: Virtual}, {Kind: Embedded}, {Kind: Process, Version: "3.5.21"}} {
		cmd, err := w.command(t.Context(), Spec{Engine: e}, t.TempDir(), nil)
		require.NoError(t, err)
		require.True(t, slices.Contains(cmd.Env, "HOME=/home/me"), e)
		require.Equal(t, e.Kind == Virtual, slices.Contains(cmd.Env, "GOMAXPROCS=1"), e)
	}
}

// fakeGo is a script that stands in for the go command. Its build creates a temporary directory, as a real build does, and then hangs.
const fakeGo = `#!/bin/sh
[ "$1" = list ] && echo main && exit
[ "$1" = env ] && PATH=${PATH#*:} go env GOROOT GOVERSION && echo /no/module/cache && exit
mkdir "${GOTMPDIR:-$TMPDIR}/go-build1"
echo > "$BEGUN"
exec sleep 600
`

func TestInterruptedBuildLeavesNoFiles(t *testing.T) {
	path, temporary, cache := t.TempDir(), t.TempDir(), t.TempDir()
	begun := filepath.Join(path, "begun")
	require.NoError(t, syscall.Mkfifo(begun, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(path, "go"), []byte(fakeGo), 0o700))
	t.Setenv("PATH", path+":"+os.Getenv("PATH"))
	t.Setenv("TMPDIR", temporary)
	t.Setenv("BEGUN", begun)
	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		_, _ = os.ReadFile(begun) // blocks until the fake build has started and written to this FIFO
		interrupt()
	}()
	_, err := replayBuild{main: ownMain, cache: cache}.build(ctx)
	require.Error(t, err)
	for _, dir := range []string{temporary, cache} {
		left, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, left)
	}
}

func TestReplayBuildNeedsGoAndSources(t *testing.T) {
	testutil.SkipIfShort(t)
	b := replayBuild{main: ownMain, goCmd: gobuild.Command{Dir: t.TempDir()}, cache: t.TempDir()}
	_, err := b.build(t.Context())
	require.ErrorContains(t, err, "the sources of "+ownMain+" are not available in this directory: go list:")
	b.main, b.goCmd.Dir = module+"/harness/cli", ""
	_, err = b.build(t.Context())
	require.ErrorContains(t, err, "is package cli, want main")
	t.Setenv("PATH", t.TempDir())
	_, err = b.build(t.Context())
	require.EqualError(t, err, "no Go toolchain is on the PATH")
	left, err := os.ReadDir(b.cache)
	require.NoError(t, err)
	require.Empty(t, left)
}

// exclusiveGo is a script that stands in for the go command. Its build fails if another build is running at the same time.
const exclusiveGo = `#!/bin/sh
[ "$1" = list ] && echo main && exit
[ "$1" = env ] && PATH=${PATH#*:} go env GOROOT GOVERSION && echo /no/module/cache && exit
mkdir "$RUNNING" && sleep 0.3 && echo > "$GOTMPDIR/built" && rmdir "$RUNNING"
`

func TestReplayBuildsTakeTurns(t *testing.T) {
	testutil.SkipIfShort(t)
	path := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(path, "go"), []byte(exclusiveGo), 0o700))
	t.Setenv("PATH", path+":"+os.Getenv("PATH"))
	t.Setenv("RUNNING", filepath.Join(path, "running"))

	var builds sync.WaitGroup
	errs := make([]error, 2)
	for i := range errs {
		b := replayBuild{main: ownMain, cache: t.TempDir()}
		builds.Go(func() { _, errs[i] = b.build(t.Context()) })
	}
	builds.Wait()
	require.Equal(t, []error{nil, nil}, errs)
}

func TestSweepSparesBuildOfRunningCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := t.TempDir()
		built := filepath.Join(t.TempDir(), "built")
		require.NoError(t, os.WriteFile(built, nil, 0o600))
		require.NoError(t, os.Chtimes(built, time.Time{}, time.Now())) // use the fake clock of synctest
		path, err := store(built, cache, ownMain)
		require.NoError(t, err)

		time.Sleep(8 * oldBuildTTL)
		sweepBuilds(cache, 0, oldBuildTTL)
		require.FileExists(t, path)
	})
}

func TestSweepRemovesOnlyExpiredBuilds(t *testing.T) {
	cache := t.TempDir()
	for name, age := range map[string]time.Duration{"mine-1": buildTTL + time.Hour, "mine-2": buildTTL - time.Hour} {
		path := filepath.Join(cache, name)
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
	}
	sweepBuilds(cache, 2, buildTTL)
	require.FileExists(t, filepath.Join(cache, "mine-1"), "it is one of the newest two")
	sweepBuilds(cache, 0, buildTTL)
	require.NoFileExists(t, filepath.Join(cache, "mine-1"))
	require.FileExists(t, filepath.Join(cache, "mine-2"))
}
