package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// This test does not check that the linked sections of the docs exist. TestDocumentedPathsAndTestsExist in harness/internal/repotest does.
func TestEachLinkIsPrintedOnce(t *testing.T) {
	failed, skipped := &harness.Result{Outcome: record.Failed}, &harness.Result{Outcome: record.Skipped}
	unusable := &harness.Result{Outcome: record.NotJudged, Usage: true}
	links := func(program bool, results ...*harness.Result) string {
		var out strings.Builder
		printLinks(&out, program, results...)
		return out.String()
	}
	require.Equal(t, startLink+"\n"+skipLink+"\n"+verdictLink+"\n", links(true, failed, skipped, unusable, failed, skipped, unusable))
	require.Empty(t, links(false, unusable), "there is no program")
	require.Empty(t, links(true, &harness.Result{Outcome: record.Passed}, &harness.Result{Outcome: record.NotJudged},
		&harness.Result{Outcome: record.Failed, Known: true}))
}

func TestCommandsLinkToTroubleshooting(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	const exits = "exit 3 # {alpha}"
	for _, c := range []struct {
		link string
		args []string
	}{
		{startLink, []string{"run", "calm", "--exec", exits}},
		{startLink, []string{"bench", "--case", "leader-killed", "--runs", "1", "--exec", exits}},
		{startLink, []string{"soak", "--seeds", "1-1", "--out", t.TempDir(), "--exec", exits}},
		{skipLink, []string{"try", "cluster alpha 1; 0s KillManager(1)", "--brief"}},
		{verdictLink, []string{"run", "hung-leader", "--manager", "watching", "--brief"}},
	} {
		got := call(t.Context(), c.args...)
		output := got.stdout + got.stderr
		require.Contains(t, output, c.link+"\n", c.args)
		require.Equal(t, 1, strings.Count(output, "docs/troubleshooting.md"), output)
	}
}
