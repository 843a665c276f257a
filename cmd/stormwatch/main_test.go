package main

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/internal/shell"
)

func TestBuiltInManagerIsNotTakenForTheUsersProgram(t *testing.T) {
	var out strings.Builder
	require.Zero(t, cli.Execute(t.Context(), catalogue(), []string{"try", "until 1s", "--brief"}, &out, &out), &out)
	require.Contains(t, out.String(), "testing the Go manager reference (for your own program, use --exec")
}

func TestListMarksThePullRequestScenarios(t *testing.T) {
	var out strings.Builder
	require.Zero(t, cli.Execute(t.Context(), catalogue(), []string{"list"}, &out, &out), &out)

	var marked []string
	for _, match := range regexp.MustCompile(`(?m)^(\S+) .*\[in pull-request\]`).FindAllStringSubmatch(out.String(), -1) {
		marked = append(marked, match[1])
	}
	require.ElementsMatch(t, strings.Fields(`leader-moved leader-isolated hung-leader-disk client-blackholed only-other-keys-written
		compacted-while-away compacted-at-deletion compacted-then-isolated quiet-minutes registration-lease-lost
		registration-lease-revoked close-while-everything-hangs long-outages auth-token-expired request-faults
		registration-deleted reads-fail owner-blackholed standby-takes-over no-leader compacted-then-reads-fail
		registration-lease-revoked-often half-open-connection progress-dropped-everywhere two-managers-one-closes
		cluster-added-unreachable cluster-removed-under-load owner-reloaded endpoint-without-address`), marked)
}

func TestInstalledCommandRefusesTheFolderOfInit(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("go.mod", []byte("// Created by stormwatch init\nmodule example.com/shop/stormwatch\n"), 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that a command which is not refused ends at once

	for _, line := range []string{
		"run hung-leader-disk", "run --manager mine", "try Kill(alpha/m1)", "shrink leader-killed", "soak --seeds 1-1", "bench", "matrix",
		"lab --stale-leader",
	} {
		output, status := runCommand(ctx, catalogue(), strings.Fields(line)...)
		require.Equal(t, 2, status, output)
		require.Contains(t, output, "run:\n  go run . "+shell.Line(strings.Fields(line)...)+"\n")
	}

	output, _ := runCommand(ctx, catalogue(), "run", "leader-moved", "--manager", "naive")
	require.Contains(t, output, "interrupted after 0 of 1 runs")
}

func TestEveryStockCandidateIsBuiltIn(t *testing.T) {
	for _, c := range catalogue().Candidates {
		require.Equal(t, c.Name, c.BuiltInName, "run would test %s by default, in place of reference", c.Name)
	}
}

func TestRenamedBuiltInCandidateIsTestedByDefault(t *testing.T) {
	c := catalogue()
	renamed := c.Candidates[0]
	renamed.Name = "renamed"
	c.Candidates = append(c.Candidates, renamed)

	output, _ := runCommand(t.Context(), c, "run", "--help")

	require.Contains(t, strings.Join(strings.Fields(output), " "), "(default: renamed, if there is no program)")
}
