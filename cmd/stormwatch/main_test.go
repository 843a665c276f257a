package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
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
		registration-lease-revoked-often half-open-connection`), marked)
}
