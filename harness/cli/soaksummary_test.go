package cli

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func unshrunkRun(seed uint64, diagnosis string) soak.Line {
	return soak.Line{Seed: seed, Outcome: record.Failed, Failed: []soak.Failure{{Check: "freshness", Diagnosis: diagnosis}}}
}

func TestRunAndMergeReadOneFile(t *testing.T) {
	const lines = "stale-watch # May\r\nleaks\r\nhonesty: Kill\r\nhung-leader: no-keepalive\r\n"
	saved, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(lines)
	require.NoError(t, err)
	chdirWithFiles(t, map[string]string{"known.txt": saved, "typo.txt": "stale-wach"})
	isKnown := parseKnown(t, saved)
	require.True(t, isKnown(resultOf("calm", failedVerdict("freshness", "stale-watch", 0), failedVerdict("leaks", "", 0))))
	require.False(t, isKnown(resultOf("calm", failedVerdict("honesty", "", 0))))

	dir := writeShard(t, soak.Shard{}, unshrunkRun(1, "stale-watch"))
	c := call(t.Context(), "merge", dir, "--known", "known.txt")
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.NotContains(t, c.stderr, "warning")
	require.Contains(t, c.stdout, "\nNot seen in 1 run, although known:\n  leaks\n  honesty: Kill\n")
	require.NotContains(t, c.stdout, "hung-leader")

	c = call(t.Context(), "merge", dir, "--known", "typo.txt")
	require.Equal(t, exitFailed, c.code)
	require.Regexp(t, `warning: --known: "stale-wach" .* the nearest: stale-watch`, c.stderr)
}

func TestUnjudgedNeverToleratesAnUndecidedProblem(t *testing.T) {
	chdirWithFiles(t, map[string]string{"known.txt": "no-keepalive"})
	undecided := soak.Failure{Check: "freshness", Diagnosis: "stale-watch", Baseline: rank.Undecided}
	accepted := soak.Failure{Check: "freshness", Diagnosis: "no-keepalive", Baseline: rank.New}

	for name, c := range map[string]struct {
		line soak.Line
		code int
	}{
		"tolerates a run that was not judged and has no failure": {soak.Line{Outcome: record.NotJudged}, exitPassed},
		"does not tolerate a run with an undecided problem": {
			soak.Line{Outcome: record.NotJudged, Failed: []soak.Failure{undecided}}, exitNotJudged,
		},
		"does not tolerate an undecided problem beside a known one": {
			soak.Line{Outcome: record.Failed, Failed: []soak.Failure{accepted, undecided}}, exitNotJudged,
		},
	} {
		c.line.Seed = 2
		dir := writeShard(t, soak.Shard{}, soak.Line{Seed: 1, Outcome: record.Passed}, c.line)
		got := call(t.Context(), "merge", dir, "--unjudged", "50%", "--known", "known.txt", "--junit", "night.xml")
		require.Equal(t, c.code, got.code, name)
		require.Equal(t, c.code != exitPassed, strings.Contains(got.stderr, "--known:\n  stale-watch\n"), name)
		require.Equal(t, c.code != exitPassed, strings.Contains(readText(t, "night.xml"), "undecided problems"), name)
	}
}

func TestOnlyNewProblemsAreAnnotated(t *testing.T) {
	fakeGitHubActions(t)
	chdirWithFiles(t, map[string]string{"known.txt": "freshness: Kill\nstale-watch"})
	dir := writeShard(t, soak.Shard{}, failedRun(1, "Kill"), unshrunkRun(2, "stale-watch"), unshrunkRun(3, "no-keepalive"))
	c := call(t.Context(), "merge", dir, "--known", "known.txt")
	require.Equal(t, exitFailed, c.code)
	require.Equal(t, 1, strings.Count(c.stderr, "::error "), c.stderr)
	require.Contains(t, c.stderr, "::error title=no-keepalive%3A ")
}

func TestSoakFailsOnlyForNewProblems(t *testing.T) {
	testutil.SkipIfShort(t)
	chdirWithFiles(t, map[string]string{"known.txt": "", "stormwatch.yaml": "known: known.txt"})
	args := []string{"soak", "--seeds", "5-5", "--manager", "watching", "--explain=false", "--out", "night"}
	c := call(t.Context(), append(args, "--json", "known.txt")...)
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "known.txt is a file that the command reads")
	require.NoDirExists(t, "night")

	c = call(t.Context(), append(args, "--json", "night/summary.json")...)
	require.Equal(t, exitFailed, c.code, c.stdout+c.stderr)
	require.FileExists(t, "night/summary.json")
	_, lines, found := strings.Cut(c.stdout, "add these lines to a file for --known:\n")
	require.True(t, found, c.stdout)
	lines, _, _ = strings.Cut(lines, "\n\n")
	require.NoError(t, os.WriteFile("known.txt", []byte(lines), 0o600))

	args = append(args, "--resume", "--known", "known.txt", "--junit", "night.xml", "--report", "night.html")
	c = call(t.Context(), append(args, "--json", "-", "--markdown")...)
	require.Contains(t, c.stderr, "nothing was left to run")
	for file, want := range map[string]string{
		"night.xml":  `name="stale-watch" .*\s+<skipped message="known: stale-watch">`,
		"night.html": `<h2>known: stale-watch: `,
	} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Regexp(t, want, string(text))
	}
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Contains(t, c.stderr, "### known: ")
	var s soak.Summary
	require.NoError(t, json.Unmarshal([]byte(c.stdout), &s))
	require.Equal(t, soak.Known, s.Failures[0].Status)

	c = call(t.Context(), "merge", "night", "--known", "known.txt", "--report", "merged.html")
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Contains(t, readText(t, "merged.html"), "<h2>known: stale-watch: ")
	c = call(t.Context(), "report", "night")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "use merge with --report")
}

func TestSoakFirstSkipsKnownProblems(t *testing.T) {
	s := clientSoak{first: true, engine: virtualEngine, summaryFlags: summaryFlags{knownLines: []string{"stale-watch"}}}
	require.False(t, s.config().Enough(unshrunkRun(1, "stale-watch")))
	require.True(t, s.config().Enough(unshrunkRun(1, "no-keepalive")))
}
