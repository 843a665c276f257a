package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// This file tests the names of the managers that only older releases had.

// runCommand returns the output and the exit status of a command.
func runCommand(ctx context.Context, c cli.Catalogue, args ...string) (output string, status int) {
	var out strings.Builder
	status = cli.Execute(ctx, c, args, &out, &out)
	return out.String(), status
}

func TestFlagRefusesRemovedManager(t *testing.T) {
	for _, name := range []string{"hedged", "protected"} {
		output, status := runCommand(t.Context(), catalogue(), "try", "until 1s", "--manager", name)
		require.Equal(t, 2, status, output)
		require.Contains(t, output, "the manager "+name+" was removed; choose another with --manager")
	}
}

func TestScheduleOfHedgedRunsWithReference(t *testing.T) {
	testutil.SkipIfShort(t)
	output, status := runCommand(t.Context(), catalogue(), "try", "manager hedged; until 1s", "--brief")
	require.Zero(t, status, output)
	require.Regexp(t, `(?m)^schedule +virtual +reference `, output)
}

func TestScheduleOfProtectedNeedsManagerFlag(t *testing.T) {
	testutil.SkipIfShort(t)
	const saved = "manager protected; until 1s"
	output, status := runCommand(t.Context(), catalogue(), "try", saved, "--brief")
	require.Equal(t, 2, status, output)
	require.Contains(t, output, "the manager protected was removed; choose another with --manager")

	output, status = runCommand(t.Context(), catalogue(), "try", saved, "--brief", "--manager", "naive")
	require.Zero(t, status, output)
}

func TestSoakOfHedgedResumesWithReference(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	const params = `{"version": 1, "first_seed": 1, "last_seed": 1, "engine": "virtual", "manager": "hedged", "shard": "0/1"}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "soak.json"), []byte(params), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "runs.jsonl"), nil, 0o600))

	output, _ := runCommand(t.Context(), catalogue(), "soak", "--resume", "--out", dir, "--plain", "--explain=false")
	runs, err := os.ReadFile(filepath.Join(dir, "runs.jsonl"))
	require.NoError(t, err)
	require.Contains(t, string(runs), `"manager":"reference"`, output)
}

func TestSoakOfProtectedAdvisesNewSoak(t *testing.T) {
	dir := t.TempDir()
	const params = `{"version": 1, "first_seed": 1, "last_seed": 1, "engine": "virtual", "manager": "protected", "shard": "0/1"}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "soak.json"), []byte(params), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "runs.jsonl"), nil, 0o600))

	for _, flags := range [][]string{nil, {"--manager", "naive"}} {
		output, status := runCommand(t.Context(), catalogue(), append([]string{"soak", "--resume", "--out", dir}, flags...)...)
		require.Equal(t, 2, status, output)
		require.Contains(t, output, "start a new soak with another --manager and another --out")
	}
}

func TestOwnManagerMayBeCalledHedged(t *testing.T) {
	own := catalogue()
	own.Candidates[1].Name = "hedged"
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // the run would start in a child process, which has the built-in catalogue

	output, _ := runCommand(ctx, own, "try", "manager hedged; until 1s")
	require.Contains(t, output, "testing the Go manager hedged")
}
