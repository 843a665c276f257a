//go:build linux

package proc

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

func newRunner(t *testing.T, command, dir string) *Runner {
	t.Helper()
	r, err := NewRunner(command, dir, []string{"GREETING=hello"})
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return r
}

func TestRunsShareOneSupervisor(t *testing.T) {
	r := newRunner(t, `echo $PPID; cat; echo $GREETING >&2; exit 7`, t.TempDir())
	first, err := r.Run(t.Context(), time.Minute)
	require.NoError(t, err)
	require.Equal(t, Result{Output: first.Output, Log: []byte("hello\n"), Status: 7, Failure: "exit status 7"}, first)
	second, err := r.Run(t.Context(), time.Minute)
	require.NoError(t, err)
	require.NotEmpty(t, first.Output)
	require.Equal(t, first, second)
}

func TestRunLeavesNoProcessBehind(t *testing.T) {
	testutil.NeedTool(t, "setsid")
	got, err := newRunner(t, `setsid sleep 1000 & echo $!`, t.TempDir()).Run(t.Context(), time.Minute)
	require.NoError(t, err)
	require.Zero(t, got.Status)
	require.False(t, isRunning(strings.TrimSpace(string(got.Output))))
}

func TestRunHasLimitedTimeAndOutput(t *testing.T) {
	got, err := newRunner(t, `sleep 1000`, t.TempDir()).Run(t.Context(), 10*time.Millisecond)
	require.NoError(t, err)
	require.True(t, got.TimedOut)

	got, err = newRunner(t, `head -c 5000000 /dev/zero; head -c 5000000 /dev/zero >&2`, t.TempDir()).Run(t.Context(), time.Minute)
	require.NoError(t, err)
	require.Equal(t, []int{0, MaxOutput, MaxOutput}, []int{got.Status, len(got.Output), len(got.Log)})
}

func TestCloseKillsRunningCommand(t *testing.T) {
	dir := t.TempDir()
	r := newRunner(t, `echo $$ > new; mv new id; exec sleep 1000`, dir)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := r.Run(canceled, time.Hour)
	require.ErrorIs(t, err, context.Canceled)
	var id []byte
	require.Eventually(t, func() bool { id, err = os.ReadFile(filepath.Join(dir, "id")); return err == nil }, time.Minute, time.Millisecond)
	r.Close()
	require.False(t, isRunning(strings.TrimSpace(string(id))))
}
