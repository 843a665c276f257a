package cli

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestEachOutputShowsTheRequestsOnce(t *testing.T) {
	testutil.SkipIfShort(t)
	summary := fakeGitHubActions(t)
	t.Chdir(t.TempDir())
	c := call(t.Context(), "run", "hung-leader", "--manager", "watching", "--verbose", "--json", "runs.json")
	require.Equal(t, exitFailed, c.code, c.stderr)

	row := regexp.MustCompile(`\d\.\d{3}s  Watch /\S+ +m\d  `)
	require.Len(t, row.FindAllString(c.stdout, -1), 1, c.stdout)
	require.NotRegexp(t, row, c.stderr, "an annotation has no rows")

	markdown, err := os.ReadFile(summary)
	require.NoError(t, err)
	require.Regexp(t, `\n {4,}`+row.String(), string(markdown))

	saved, err := os.ReadFile("runs.json")
	require.NoError(t, err)
	require.Regexp(t, `"requests":\{.*"rows":\[.*\{"at_ms":[\d.]+,"request":"Watch /`, string(saved))
}

func TestSoakKeepsTheRequestsOfItsExample(t *testing.T) {
	failedWith := func(seed uint64, request string) soak.Line {
		l := failedRun(seed, "Kill")
		l.Failed[0].Requests = &record.RequestTable{Rows: []record.RequestRow{{AtMs: 900, Request: request, Result: "ok"}}}
		return l
	}
	fakeGitHubActions(t)
	c := call(t.Context(), "merge", writeShard(t, soak.Shard{}, failedWith(1, "Range /first"), failedWith(2, "Range /second")))
	require.Contains(t, c.stdout, "With seed 1:\n     0.900s  Range /first  ok\n  Evidence: ")
	require.NotContains(t, c.stdout, "/second")
	require.NotContains(t, c.stderr, "/first", "an annotation has no rows")
}
