package cli

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// onTerminal runs a command line with stdout and stderr merged, as on a terminal. It returns the exit status, the output, and the output's
// last line.
func onTerminal(ctx context.Context, line string) (code int, output, last string) {
	var both strings.Builder
	code = Execute(ctx, catalogue(), strings.Fields(line), &both, &both)
	output = both.String()
	lines := strings.Split(strings.TrimSuffix(output, "\n"), "\n")
	return code, output, lines[len(lines)-1]
}

// compared returns a failed verdict that has been compared with the baseline, and has got a status such as new or old.
func compared(check, name, status string) record.Verdict {
	v := failedVerdict(check, name, 0)
	v.Baseline = status
	v.Known = status != rank.New
	return v
}

func oldRun(scenario string, verdicts ...record.Verdict) *harness.Result {
	r := resultOf(scenario, verdicts...)
	r.Known = true
	return r
}

func TestGateEndsWithItsVerdict(t *testing.T) {
	testutil.Long(t)
	const (
		hung = "run hung-leader calm --manager watching"
		soak = "soak --seeds 4-5 --manager watching --explain=false --out night"
	)
	endsEarly := oldFails(`"oracle":"start","before_fault":true`)
	for name, c := range map[string]struct {
		answer, command string
		code            int
		outcome, counts string
	}{
		"passes if the only problem is old": {
			oldRunsAsUsual, hung, exitPassed, "passed", ": 0 new problems, 1 old. 1 of 2 scenarios passed; where",
		},
		"fails if a problem is new": {
			oldPasses, hung, exitFailed, "FAILED", ": 1 new problem, 0 old. 1 of 2 scenarios passed.",
		},
		"is undecided if the baseline ends before any fault": {
			endsEarly, hung, exitNotJudged, "is undecided", ": 0 new problems, 1 undecided, 0 old. 1 of 2 scenarios",
		},
		"reports that it could not run after a usage error": {
			oldPasses, hung + " --json old", exitUsage, "could not run", ".",
		},
		"names the new crash to fix first after try": {
			oldPasses, "try Freeze(alpha/m1) --manager dying", exitFailed, "FAILED", "1 run passed. First fix “no crash",
		},
		"passes a soak whose problems are all old": {
			oldRunsAsUsual, soak, exitPassed, "passed", "of 2 runs passed; where one did not",
		},
		"is undecided after a soak whose baseline ends before any fault": {
			endsEarly, soak, exitNotJudged, "is undecided", "of 2 runs passed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			writeOldBuild(t, c.answer)
			t.Setenv("GITHUB_ACTIONS", "true")
			t.Setenv("GITHUB_STEP_SUMMARY", "summary.md")
			dir, err := os.Getwd()
			require.NoError(t, err)
			baseline := "against the program " + dir + "/old"

			code, output, last := onTerminal(t.Context(), c.command+" --against old --junit runs.xml --report runs.html")
			require.Equal(t, c.code, code, output)
			require.Contains(t, last, "The gate "+c.outcome+" "+baseline, output)
			require.Contains(t, last, c.counts)
			require.Equal(t, code == exitFailed, strings.Contains(output, "FAILED"), output)
			heading, _, _ := strings.Cut(readText(t, "summary.md"), "\n")
			require.Equal(t, "## "+last, strings.ReplaceAll(heading, `\`, ""))
			if code != exitUsage {
				require.Contains(t, readText(t, "runs.xml"), baseline)
				require.Contains(t, readText(t, "runs.html"), baseline+"</h1>")
			}

			if c.command == soak {
				_, output, merged := onTerminal(t.Context(), "merge night --markdown --junit merged.xml")
				require.Equal(t, last, merged)
				require.Contains(t, output, heading)
				require.Contains(t, readText(t, "merged.xml"), baseline)
			}
		})
	}
}

func TestGateInterruptedEarlyIsUndecided(t *testing.T) {
	writeOldBuild(t, oldPasses)
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()

	code, output, last := onTerminal(ctx, "run calm --against old")
	require.Equal(t, exitNotJudged, code, output)
	require.Equal(t, "The gate is undecided against old. It was interrupted.", last)
}

func TestVerdictStaysOutOfJSON(t *testing.T) {
	writeOldBuild(t, oldPasses)
	got := call(t.Context(), "run", "calm", "--against", "old", "--json", "-")
	require.NotContains(t, got.stdout, "The gate")
	require.Regexp(t, `\nThe gate passed against .*\. 1 of 1 scenario passed\.\n$`, got.stderr)
}

func TestGateNamesTheProblemToFixFirst(t *testing.T) {
	stale := compared("freshness", "stale-watch", rank.Old)
	leak := compared("leaks", "close-leak", rank.Old)
	results := []*harness.Result{oldRun("a", stale, leak), oldRun("b", leak), {Outcome: record.Skipped}}
	require.Equal(t, ": 0 new problems, 2 old. 0 of 2 scenarios passed; where one did not, an old problem can hide a new one. "+
		"First fix “close-leak”", problems.GateCounts(results, "scenario"))

	results = append(results, resultOf("c", compared("gentleness", "no-backoff", rank.New)))
	require.Contains(t, problems.GateCounts(results, "scenario"), "First fix “no-backoff”")
}

func TestOnlyNewFailuresAreCalledFailed(t *testing.T) {
	leak := compared("leaks", "close-leak", rank.Old)
	old := oldRun("aged", leak)
	mixed := resultOf("mixed", compared("freshness", "stale-watch", rank.New), leak)
	require.Equal(t, "old: leaks", terminal.RunOutcome(old))
	require.Equal(t, "FAILED freshness", terminal.RunOutcome(mixed))

	results := []*harness.Result{old, mixed, {Scenario: "calm", Outcome: record.Passed}, {Scenario: "lost", Outcome: record.NotJudged}}
	verdicts := func(p printer) []string {
		return mapSlice(p.tableOf(results).Rows, func(row []string) string { return row[len(row)-1] })
	}
	require.ElementsMatch(t, []string{"FAILED: freshness", "not judged"}, verdicts(printer{gate: true}))
	verbose := printer{gate: true, verbose: true}
	require.ElementsMatch(t, []string{"FAILED: freshness", "not judged", "old: leaks", "passed"}, verdicts(verbose))
}

func TestProvedProblemsComeFirst(t *testing.T) {
	quick := func(check, name string) record.Verdict {
		v := compared(check, name, rank.New)
		v.BaselineNote = "It ran 4 times." + rank.LessCertain + rank.LessCertainReason + "."
		return v
	}
	got := belowTable(printer{gate: true},
		resultOf("a", quick("freshness", "stale-watch")), resultOf("b", quick("gentleness", "no-backoff")),
		resultOf("c", quick("leaks", "close-leak")), resultOf("d", compared("leaks", "close-leak", rank.New)))

	require.Regexp(t, `(?s)1\. close-leak: .*2\. stale-watch: .*less certain: another .*3\. no-backoff: .*less certain\.\n`, got)
	require.Equal(t, 1, strings.Count(got, rank.LessCertainReason))
	require.Equal(t, 2, strings.Count(got, rank.LessCertain))
}

func TestUndecidedGateGivesEachReasonOnce(t *testing.T) {
	undecided := func(scenario, name, reason string) *harness.Result {
		v := compared("freshness", name, rank.Undecided)
		v.BaselineNote = reason
		r := resultOf(scenario, v)
		r.Outcome = record.NotJudged
		r.Cause = reason
		return r
	}
	got := belowTable(printer{gate: true},
		undecided("a", "stale-watch", "It crashed."), undecided("b", "stale-watch", "It crashed."),
		undecided("c", "no-retry", "It crashed."), undecided("d", "no-failover", "It hung."))

	require.Equal(t, 1, strings.Count(got, "It crashed."), got)
	require.Equal(t, 1, strings.Count(got, "It hung."), got)
	require.Contains(t, got, "same cause in 2 more: b, c")
}

func TestGreenGateSaysThatCloseWasNotJudged(t *testing.T) {
	writeOldBuild(t, oldPasses)
	for _, startsOnce := range []bool{true, false} {
		c := catalogue()
		c.Candidates[0].StartsOnce = startsOnce
		var out strings.Builder
		require.Zero(t, Execute(t.Context(), c, strings.Fields("run calm --against old"), &out, &out), out.String())
		require.Equal(t, startsOnce, strings.HasSuffix(out.String(), "Close was not judged for polling, because of StartsOnce.\n"))
	}
}
