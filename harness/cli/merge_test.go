package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// writeShard creates the directory of a soak's shard with the given result lines, without running a soak, and returns the directory.
// The soak has a time limit, so it is complete even if some of its four seeds have no line.
func writeShard(t *testing.T, shard soak.Shard, lines ...soak.Line) (dir string) {
	t.Helper()
	dir = t.TempDir()
	length := soak.Length(time.Hour)
	p := soak.Params{Version: soak.Version, First: 1, Last: 4, For: length, Engine: virtualName, Manager: "mine", Shard: shard}
	params, err := json.Marshal(struct {
		soak.Params
		Runs int `json:"runs"`
	}{p, len(lines)})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "soak.json"), params, 0o644))
	var text []byte
	for _, l := range lines {
		l.Version, l.Digest = soak.Version, fmt.Sprint(l.Seed)
		line, err := json.Marshal(l)
		require.NoError(t, err)
		text = append(append(text, line...), '\n')
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "runs.jsonl"), text, 0o644))
	return dir
}

// interruptedSoak runs a soak of four hours that is interrupted after its first run.
func interruptedSoak(t *testing.T, result harness.Result) (dir string) {
	t.Helper()
	dir = t.TempDir()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	length := soak.Length(4 * time.Hour)
	require.NoError(t, soak.Run(ctx, soak.Config{
		Params: soak.Params{Version: soak.Version, First: 1, Last: 4, For: length, Engine: virtualName, Manager: "mine"},
		Dir:    dir,
		Draw:   func(uint64) schedule.Schedule { return schedule.Schedule{} },
		Run:    func(context.Context, uint64, schedule.Schedule) *harness.Result { return &result },
		Done:   func(soak.Line) { interrupt() },
	}))
	return dir
}

func failedRun(seed uint64, kind string) soak.Line {
	return soak.Line{
		Seed: seed, Outcome: record.Failed, Failed: []soak.Failure{{Check: "freshness", Evidence: "stale"}},
		Explained: []soak.Explained{{Check: "freshness", Kind: kind, Text: "because"}}, Again: "try it",
	}
}

func TestMergeFailsOnlyForNewFailures(t *testing.T) {
	passed := soak.Line{Seed: 2, Outcome: record.Passed}
	first := writeShard(t, soak.Shard{Index: 1, Of: 2}, failedRun(1, "Kill"), failedRun(3, "Kill"))
	second := writeShard(t, soak.Shard{Index: 0, Of: 2}, passed, failedRun(4, "Freeze"))
	c := call(t.Context(), "merge", first, second)
	require.Equal(t, exitFailed, c.code, c.stderr)
	require.Equal(t, verdictLink+"\n", c.stderr)
	require.Contains(t, c.stdout, "4 schedules in 0.0 virtual hours: 1 passed, 3 failed, 0 not judged; 1 new problem, 0 known\n")
	require.Contains(t, c.stdout,
		"new: freshness\n  Seen in 3 runs. With seed 1:\n  Evidence: stale\n  Cause: because\n  again: try it\n")

	known := filepath.Join(t.TempDir(), "known.txt")
	for text, want := range map[string]int{
		"freshness: Kill\n# soon\nfreshness: Freeze\n": exitPassed, "freshness: Kill": exitFailed, "": exitFailed,
		"freshness: Kill\nfreshness: Freeze\nleaks: Reset\n": exitPassed,
	} {
		require.NoError(t, os.WriteFile(known, []byte(text), 0o644))
		c := call(t.Context(), "merge", second, first, "--known", known)
		require.Equal(t, want, c.code, text)
	}
	require.Equal(t, exitPassed, call(t.Context(), "merge", writeShard(t, soak.Shard{}, passed)).code)
	unjudged := writeShard(t, soak.Shard{}, soak.Line{Seed: 2, Outcome: record.NotJudged, Cause: "it died"})
	require.NoError(t, os.WriteFile(known, nil, 0o644))
	require.Equal(t, exitNotJudged, call(t.Context(), "merge", unjudged).code)
	require.Equal(t, exitNotJudged, call(t.Context(), "merge", unjudged, "--known", known).code)
}

// A scheduling delay can leave a few runs of a nightly soak not judged. --unjudged tolerates a percentage of such runs, but the summary
// still lists them.
func TestMergeToleratesUnjudgedPercentage(t *testing.T) {
	lines := []soak.Line{{Seed: 1, Outcome: record.NotJudged, Cause: "it died"}}
	for seed := range uint64(3) {
		lines = append(lines, soak.Line{Seed: seed + 2, Outcome: record.Passed})
	}
	dir := writeShard(t, soak.Shard{}, lines...)
	for part, want := range map[string]int{
		"0%": exitNotJudged, "24.9%": exitNotJudged, "25%": exitPassed, "25": exitUsage, "100%": exitUsage,
	} {
		c := call(t.Context(), "merge", dir, "--unjudged", part)
		require.Equal(t, want, c.code, part)
		require.Equal(t, want != exitUsage, strings.Contains(c.stdout, "it died"), part)
	}
}

func TestMergeWritesItsSummaryAsJSON(t *testing.T) {
	dir := writeShard(t, soak.Shard{}, failedRun(1, "Kill"))
	c := call(t.Context(), "merge", dir, "--json", "-", "--markdown")
	require.Equal(t, exitFailed, c.code)
	require.Contains(t, c.stderr, "## Soak of mine on virtual\n")
	var s soak.Summary
	require.NoError(t, json.Unmarshal([]byte(c.stdout), &s))
	require.Equal(t, soak.Outcomes{Failed: 1}, s.Outcomes)
	require.Equal(t, "freshness: Kill", s.Failures[0].Key)
	require.Contains(t, c.stdout, `"gone": null`)
}

func TestJobSummaryHasTablesOnlyIfVerbose(t *testing.T) {
	run := failedRun(1, "Kill")
	run.Margins = []check.Margin{{Bound: "calm", Used: 36}}
	dir := writeShard(t, soak.Shard{}, run)
	summary := fakeGitHubActions(t)

	call(t.Context(), "merge", dir)
	require.NotContains(t, readText(t, summary), "3600 %")
	call(t.Context(), "merge", dir, "--verbose")
	require.Contains(t, readText(t, summary), "3600 %")
}

func TestMergePlotsSummary(t *testing.T) {
	run := failedRun(1, "Kill")
	run.Margins = []check.Margin{{Bound: "calm", Used: 0.5}}
	dir, plots := writeShard(t, soak.Shard{}, run), t.TempDir()
	svg, png := filepath.Join(plots, "soak.svg"), filepath.Join(plots, "soak.png")
	require.Equal(t, exitFailed, call(t.Context(), "merge", dir, "--plot", svg).code, "a failure is one with a picture too")
	picture, err := os.ReadFile(svg)
	require.NoError(t, err)
	require.Contains(t, string(picture), ">freshness</text>")
	require.NotContains(t, string(picture), "each bound")
	require.Equal(t, exitFailed, call(t.Context(), "merge", dir, "--plot", svg, "--verbose").code)
	require.Contains(t, readText(t, svg), "each bound")
	require.Equal(t, exitFailed, call(t.Context(), "merge", dir, "--plot", png).code)
	picture, err = os.ReadFile(png)
	require.NoError(t, err)
	require.Equal(t, "\x89PNG", string(picture[:4]))
	c := call(t.Context(), "merge", dir, "--plot", filepath.Join(plots, "soak.txt"))
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "--plot: "+filepath.Join(plots, "soak.txt")+": want a name that ends in .svg or .png or .pdf")
}

func TestIncompleteMergeIsNoPass(t *testing.T) {
	pass := func(seed uint64, of int) string {
		return writeShard(t, soak.Shard{Index: int(seed) % of, Of: of}, soak.Line{Seed: seed, Outcome: record.Passed})
	}
	failure := harness.Result{Outcome: record.Failed, Verdicts: []record.Verdict{{Check: "freshness", Outcome: record.Failed}}}
	for name, tc := range map[string]struct {
		dirs []string
		want int
	}{
		"a soak without runs is not judged":                 {[]string{writeShard(t, soak.Shard{})}, exitNotJudged},
		"a soak that lacks one of two shards is not judged": {[]string{pass(1, 2)}, exitNotJudged},
		"a soak with an empty shard is not judged": {
			[]string{pass(1, 2), writeShard(t, soak.Shard{Of: 2})}, exitNotJudged,
		},
		"shards that cover only three quarters of the seeds are not judged": {[]string{pass(1, 2), pass(2, 4)}, exitNotJudged},
		"shards of different sizes pass if they cover all seeds":            {[]string{pass(1, 2), pass(2, 4), pass(4, 4)}, exitPassed},
		"a new failure fails the merge although a shard is missing": {
			[]string{writeShard(t, soak.Shard{Index: 1, Of: 2}, failedRun(1, "Kill"))}, exitFailed,
		},
		"an interrupted soak without failures is not judged": {
			[]string{interruptedSoak(t, harness.Result{Outcome: record.Passed})}, exitNotJudged,
		},
		"an interrupted soak with a failure fails": {[]string{interruptedSoak(t, failure)}, exitFailed},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "night.xml")
			c := call(t.Context(), append([]string{"merge", "--junit", file}, tc.dirs...)...)
			require.Equal(t, tc.want, c.code, c.stderr)

			xml, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, tc.want != exitPassed, bytes.Contains(xml, []byte("<error ")), "%s", xml)
		})
	}
}

func TestMergeAdvisesTheShrunkFile(t *testing.T) {
	const whole = `sw replay 'workload it'\''s; 1s Kill(alpha/m1)' --manager mine`
	line := func(seed uint64, explained ...soak.Explained) soak.Line {
		return soak.Line{
			Seed: seed, Outcome: record.Failed, Explained: explained, Again: fmt.Sprint(whole, " --seed ", seed),
			Failed: []soak.Failure{{Check: "freshness", Evidence: "stale"}, {Check: "leaks", Evidence: "a goroutine"}},
		}
	}
	shrunk := func(check string) soak.Explained {
		return soak.Explained{Check: check, Kind: "Kill", File: check + ".txt"}
	}
	odd := writeShard(t, soak.Shard{Index: 1, Of: 2}, line(1), line(3, shrunk("freshness")))
	even := filepath.Join(t.TempDir(), "from CI")
	require.NoError(t, os.Rename(writeShard(t, soak.Shard{Index: 0, Of: 2}, line(2, shrunk("leaks"))), even))
	require.Contains(t, call(t.Context(), "merge", odd, even).stdout, "again: "+whole+" --seed 3\n", "the file is missing")

	require.NoError(t, os.WriteFile(filepath.Join(odd, "freshness.txt"), nil, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(even, "leaks.txt"), nil, 0o644))
	freshness := "sw replay " + odd + "/freshness.txt --manager mine --seed 3"
	leaks := "sw replay '" + even + "/leaks.txt' --manager mine --seed 2"

	junit := filepath.Join(t.TempDir(), "junit.xml")
	text := call(t.Context(), "merge", odd, even, "--junit", junit).stdout
	require.Contains(t, text, "new: freshness\n  Seen in 3 runs. With seed 3:\n")
	xml, err := os.ReadFile(junit)
	require.NoError(t, err)
	markdown := call(t.Context(), "merge", odd, even, "--markdown").stdout
	object := call(t.Context(), "merge", odd, even, "--json", "-").stdout
	for _, output := range []string{text, html.UnescapeString(string(xml)), markdown} {
		require.Contains(t, output, freshness)
		require.Contains(t, output, leaks)
	}
	require.NotContains(t, object, freshness, "the JSON must not depend on where the directory is")
}

func TestJUnitNamesAnUnjudgedRunAndNoSkippedRun(t *testing.T) {
	for name, outcome := range map[string]record.Outcome{
		"a run that was not judged is named":     record.NotJudged,
		"a run with an unknown outcome is named": "postponed",
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeShard(t, soak.Shard{},
				soak.Line{Seed: 1, Outcome: record.Skipped, Cause: "left out", Again: "try 1"},
				soak.Line{Seed: 2, Outcome: record.Skipped, Cause: "left out", Again: "try 2"},
				soak.Line{Seed: 3, Outcome: outcome, Cause: "no space left\nmore", Again: "try 3"})
			file := filepath.Join(t.TempDir(), "night.xml")
			require.Equal(t, exitNotJudged, call(t.Context(), "merge", dir, "--junit", file).code)
			require.Contains(t, readText(t, file), `1 of 3 runs were not judged: no space left"`)
			require.Contains(t, readText(t, file), "try 3")
		})
	}
}

func TestMergeOfCutOffResultsIsNotJudged(t *testing.T) {
	for name, length := range map[string]time.Duration{"a soak of a range of seeds": 0, "a soak with a time limit": time.Hour} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, soak.Run(t.Context(), soak.Config{
				Params: soak.Params{Version: soak.Version, First: 1, Last: 2, For: soak.Length(length), Engine: virtualName},
				Dir:    dir,
				Draw:   func(uint64) schedule.Schedule { return schedule.Schedule{} },
				Run: func(context.Context, uint64, schedule.Schedule) *harness.Result {
					return &harness.Result{Outcome: record.Passed}
				},
			}))
			require.Equal(t, exitPassed, call(t.Context(), "merge", dir).code)

			file := filepath.Join(dir, "runs.jsonl")
			firstLine, _, _ := strings.Cut(readText(t, file), "\n")
			require.NoError(t, os.WriteFile(file, []byte(firstLine+"\n"), 0o644))
			c := call(t.Context(), "merge", dir)
			require.Equal(t, exitNotJudged, c.code, c.stderr)
			require.Contains(t, c.stderr, "runs are missing in "+dir)
		})
	}
}

func TestMergeDoesNotAcceptARunThatLostFailures(t *testing.T) {
	known := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(known, []byte("freshness: Kill"), 0o644))
	run := failedRun(1, "Kill")
	require.Equal(t, exitPassed, call(t.Context(), "merge", writeShard(t, soak.Shard{}, run), "--known", known).code)

	run.Failed[0].BeforeStall = true
	dir := writeShard(t, soak.Shard{}, run)
	require.Equal(t, exitFailed, call(t.Context(), "merge", dir).code)

	junit := filepath.Join(t.TempDir(), "night.xml")
	c := call(t.Context(), "merge", dir, "--known", known, "--junit", junit)
	require.Equal(t, exitNotJudged, c.code, c.stderr)
	require.Contains(t, c.stderr, "seed 1 was judged only until the machine stalled")
	require.Contains(t, readText(t, junit), "<error ")
}
