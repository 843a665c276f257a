package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// fakeGitHubActions sets the environment variables of a step in GitHub Actions. It returns the file for the job summary, which already
// holds a line from an earlier step.
func fakeGitHubActions(t *testing.T) (summary string) {
	t.Helper()
	summary = filepath.Join(t.TempDir(), "summary.md")
	require.NoError(t, os.WriteFile(summary, []byte("of another step\n"), 0o600))
	t.Setenv("GITHUB_ACTIONS", "true")
	t.Setenv("GITHUB_STEP_SUMMARY", summary)
	return summary
}

func TestGitHubAnnotationsAndJobSummary(t *testing.T) {
	testutil.Long(t)
	known := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(known, []byte("freshness: Kill"), 0o600))
	merged := writeShard(t, soak.Shard{}, failedRun(1, "Kill"), failedRun(2, "Freeze"),
		soak.Line{Seed: 3, Outcome: record.NotJudged, Cause: "it died"})
	for words, want := range map[string]struct{ annotations, summary []string }{
		"run calm hung-leader --manager watching --json -": {
			[]string{
				`^::error title=stale-watch%3A .*::.*%0A  Seen in: hung-leader%0A  Fix: .*` +
					`%0A  again: \S+ .*run hung-leader `,
			},
			[]string{
				"## Stormwatch: 1 passed, 1 failed, 0 not judged; 1 new problem, 0 known\n\nfailover within the derived bound ",
				": BROKEN in 1 of 1 run, worst ", " (hung-leader)\n\n### 1. stale-watch: ",
				"| scenario | engine | manager | workload | recovery | bound | verdict |\n",
				"| hung-leader | virtual | watching |", "| calm | virtual | watching | counters | - | - | passed |\n",
			},
		},
		"run calm --manager dying": {
			[]string{`^::warning title=calm on virtual with the manager dying::not judged: .*at the disco`}, []string{"| not judged |\n"},
		},
		"try Freeze(alpha/m1)~for~2s --manager polling": {nil, []string{"| schedule | virtual | polling |"}},
		"matrix --scenario calm,hung-leader --manager polling,watching": {
			nil, []string{"| scenario | 1 | 2 |\n", "| hung-leader | . | F |\n", "| 2 | watching | freshness | freshness (1) |\n"},
		},
		"matrix --scenario calm,hung-leader --manager watching --strict": {
			[]string{`^::error title=matrix::calm should catch a manager`}, []string{"| hung-leader | F |\n"},
		},
		"soak --seeds 1-1 --manager dying --explain=false": {
			[]string{`^::warning title=soak%3A not judged::.*at the disco.*%0A  again: `}, []string{"## Soak of dying on virtual\n"},
		},
		"merge " + merged: {
			[]string{
				`^::error title=freshness::Seen in 2 runs.*stale%0A  Cause: because%0A  again: try it$`,
				`^::warning title=soak%3A not judged::it died`,
			},
			[]string{"### new: freshness\n"},
		},
		"merge --known " + known + " " + merged: {
			[]string{`^::error title=freshness::Seen in 1 run. With seed 2:`, `^::warning title=soak%3A not judged::it died`},
			[]string{"1 new problem, 0 known"},
		},
		"merge --markdown " + merged: {[]string{`freshness::`, `it died`}, nil}, // the user may redirect this to the summary
		"run clam":                   {[]string{`^::error title=cli.test::no scenario is called "clam"`}, nil},
	} {
		t.Run(words, func(t *testing.T) {
			summary := fakeGitHubActions(t)
			t.Chdir(t.TempDir())
			args := strings.Fields(words)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "~", " ")
			}
			c := call(t.Context(), args...)
			printed := regexp.MustCompile(`(?m)^::.*`).FindAllString(c.stderr, -1)
			require.Len(t, printed, len(want.annotations), c.stdout+c.stderr)
			for i, annotation := range want.annotations {
				require.Regexp(t, annotation, printed[i])
			}
			require.NotContains(t, c.stdout, "\n::")
			text, err := os.ReadFile(summary)
			require.NoError(t, err)
			require.True(t, strings.HasPrefix(string(text), "of another step\n"))
			require.Equal(t, want.summary == nil, string(text) == "of another step\n", string(text))
			for _, part := range want.summary {
				require.Contains(t, string(text), part)
			}
		})
	}
}

// GitHub shows only ten error annotations for each step, so the worst problems must come first.
func TestAnnotationsBeginWithTheWorstProblem(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "true")
	var results []*harness.Result
	for i := range 12 {
		results = append(results, &harness.Result{Scenario: fmt.Sprint("s", i), Outcome: record.Failed, Verdicts: []record.Verdict{
			{Check: "gentleness", Outcome: record.Failed, Rule: fmt.Sprint(i), Evidence: "too many requests"},
		}})
	}
	results[3].Known = true
	results = append(results, &harness.Result{Scenario: "worst", Outcome: record.Failed, Verdicts: []record.Verdict{
		{Check: "one owner", Outcome: record.Failed, Evidence: "100%, by two\r\nat once"},
	}}, &harness.Result{Scenario: "unjudged", Outcome: record.NotJudged, Cause: "a full disk"})
	var out strings.Builder
	annotate(&out, resultsError(results), "")
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Len(t, lines, maxAnnotations+1)
	require.Equal(t, "::error title=worst on  with the manager ::one owner: 100%25, by two\\r%0A  at once%0A  Seen in: worst", lines[0])
	require.Equal(t, "::error title=s0 on  with the manager ::gentleness: too many requests%0A  Seen in: s0", lines[1])
	require.Equal(t, "::warning title=unjudged on  with the manager ::not judged: a full disk", lines[maxAnnotations])
	require.NotContains(t, out.String(), "=s3 ")
	require.Equal(t, "a%25%3A%2C%0A", escapeProperty("a%:,\n"))
	t.Setenv("GITHUB_ACTIONS", "")
	out.Reset()
	annotate(&out, resultsError(results), "")
	require.Empty(t, out.String())
}

func TestUnwritableJobSummaryOnlyWarns(t *testing.T) {
	fakeGitHubActions(t)
	t.Setenv("GITHUB_STEP_SUMMARY", filepath.Join(t.TempDir(), "no", "such"))
	c := call(t.Context(), "run", "calm")
	require.Equal(t, exitPassed, c.code)
	require.Regexp(t, `(?m)^::warning title=no job summary::GITHUB_STEP_SUMMARY: open .*no such file`, c.stderr)
}

func TestJobSummaryIsCutOffAtGitHubsLimit(t *testing.T) {
	summary := fakeGitHubActions(t)
	const row = "| a row |\n"
	for range 3 {
		appendJobSummary(&cobra.Command{}, func(markdown io.Writer) { fmt.Fprint(markdown, strings.Repeat(row, 60_000)) })
	}
	text, err := os.ReadFile(summary)
	require.NoError(t, err)
	require.InDelta(t, 1<<20-500, len(text), 500)
	require.True(t, strings.HasPrefix(string(text), "of another step\n"+row))
	require.Equal(t, 1, strings.Count(string(text), row+"\nThe summary is cut off"))
}
