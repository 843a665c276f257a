package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// resultLine has the documented fields of a line of --json. A field is a pointer where a test must distinguish a missing field from a zero
// value.
type resultLine struct {
	Scenario     *string  `json:"scenario"`
	Engine       *string  `json:"engine"`
	Manager      *string  `json:"manager"`
	Workload     *string  `json:"workload"`
	Seed         *uint64  `json:"seed"`
	Runs         int      `json:"runs"`
	Outcome      *string  `json:"outcome"`
	Cause        string   `json:"cause"`
	Recovery     *float64 `json:"recovery_ms"`
	Bound        *float64 `json:"bound_ms"`
	MaxStaleness *float64 `json:"max_staleness_ms"`
	Wall         *float64 `json:"wall_ms"`
	Virtual      *float64 `json:"virtual_ms"`
	Verdicts     []struct {
		Check    *string `json:"oracle"`
		Outcome  *string `json:"outcome"`
		Evidence string  `json:"evidence"`
	} `json:"verdicts"`
	Schedule string  `json:"schedule"`
	Again    *string `json:"again"`
	Digest   *string `json:"digest"`
	Harm     *struct {
		View         *float64        `json:"view_ms"`
		Faults       *float64        `json:"faults_ms"`
		Follows      map[string]bool `json:"follows"`
		FirstFollows []string        `json:"first_follows"`
	} `json:"harm"`
	Limits []clause.Answer `json:"limits"`
}

// readLines reads the lines that --json wrote, and requires that each has the promised fields and no others.
func readLines(t *testing.T, text string) []resultLine {
	t.Helper()
	var lines []resultLine
	for scanner := bufio.NewScanner(strings.NewReader(text)); scanner.Scan(); {
		var l resultLine
		decoder := json.NewDecoder(strings.NewReader(scanner.Text()))
		decoder.DisallowUnknownFields()
		require.NoError(t, decoder.Decode(&l))
		for _, there := range []any{
			l.Scenario, l.Engine, l.Manager, l.Workload, l.Seed, l.Outcome, l.MaxStaleness, l.Wall, l.Virtual,
			l.Again, l.Digest,
		} {
			require.NotNil(t, there, scanner.Text())
		}
		lines = append(lines, l)
	}
	return lines
}

func TestRunOverLimitIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Setenv(envCrashMode, "hang") // the run never ends, however fast the machine is
	for _, words := range []string{
		"run calm --manager", "try Kill(alpha/m1) --manager", "replay Kill(alpha/m1) --plain --manager",
		"shrink Kill(alpha/m1) --plain --manager", "matrix --scenario calm --manager", "bench --case leader-killed --runs 2 --manager",
		"explain calm --managers",
	} {
		for _, limit := range []string{"1ns", "50ms"} { // the limit expires before and after the run's process has started
			c := call(t.Context(), append(strings.Fields(words), "dying", "--limit", limit)...)
			require.Equal(t, exitNotJudged, c.code, words)
			require.Contains(t, c.stdout+c.stderr, "no result after "+limit, words)
		}
	}
}

func TestRunPrintsATableAndWritesResults(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "results.json")
	c := call(t.Context(), "run", "hung-leader", "calm", "hung-leader", "--engine", "both", "--seed", "7", "--within", "1m", "--json", file,
		"--verbose")
	endIfStalled(t, c)
	require.Equal(t, exitPassed, c.code, c.stdout)
	require.Regexp(t, `(?m)^SCENARIO +ENGINE +MANAGER +WORKLOAD +RECOVERY +BOUND +VERDICT$`, c.stdout)
	require.Regexp(t, `(?m)^hung-leader +virtual +polling +counters +\d+\.\d{3}s +60\.000s +passed$`, c.stdout)
	require.Regexp(t, `(?m)^calm +virtual +polling +counters +- +- +passed$`, c.stdout)
	// The embedded engine runs in real time and adds the machine's scheduling delays to the bound, so the bound may exceed 60 s.
	require.Regexp(t, `(?m)^hung-leader +embedded +polling +counters +\d+\.\d{3}s +6\d\.\d{3}s +passed$`, c.stdout)
	require.Contains(t, c.stdout, "idle timeout not checked: the manager has no idle timeout\n")
	require.Contains(t, c.stdout, "4 passed, 0 failed, 0 not judged\n")
	require.Contains(t, c.stderr, "[1/4] hung-leader on virtual passed in ")
	require.Contains(t, c.stderr, "[4/4] calm on embedded passed in ")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	lines := readLines(t, string(text))
	require.Len(t, lines, 4)
	require.Equal(t, "hung-leader", *lines[0].Scenario)
	require.Equal(t, uint64(7), *lines[0].Seed)
	require.NotNil(t, lines[0].Recovery)
	require.True(t, strings.HasSuffix(*lines[0].Again,
		" run hung-leader --engine virtual --manager polling --workload counters --seed 7 --within 1m0s"))
	require.NotEmpty(t, lines[0].Verdicts)
	require.Nil(t, lines[1].Recovery, "calm measures no recovery")
}

func TestJSONOnStdoutMovesTableToStderr(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	c := call(t.Context(), "run", "calm", "--json", "-", "--transcript")
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Len(t, readLines(t, c.stdout), 1)
	require.Contains(t, c.stderr, "1 passed, 0 failed, 0 not judged")
	require.Regexp(t, `calm on virtual with the manager polling, seed 1, digest [0-9a-f]{16}`, c.stderr)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left, "a file called -")
}

func TestFailurePrintsEvidenceAndRerunCommand(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Setenv("GO_FAILPOINTS", "") // an empty variable means no failpoints, and the command does not repeat it
	c := call(t.Context(), "run", "hung-leader", "--manager", "watching", "--verbose")
	require.Equal(t, exitFailed, c.code)
	require.Regexp(t, `(?m)^1\. stale-watch: `, c.stdout)
	require.Regexp(t, `(?m)^hung-leader +virtual +watching +counters +>14\.450s +11\.950s +FAILED: freshness by 2\.\ds or more`, c.stdout)
	require.Regexp(t, `(?m)^  freshness: the view of alpha was .* old, 10\.\ds more than allowed: its watch was on m\d, hung since .*, `+
		`which still believed it was the leader$`, c.stdout)
	require.Regexp(t, `(?m)^  again: .*run hung-leader --engine virtual --manager watching --workload counters --seed 1$`, c.stdout)
	require.Contains(t, c.stdout, "0 passed, 1 failed, 0 not judged")
	require.Contains(t, c.stderr, "[1/1] hung-leader on virtual FAILED freshness in ")
}

func TestPlainAndFullTranscripts(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "run", "hung-leader", "--transcript")
	require.Equal(t, exitPassed, c.code, c.stdout)
	require.Regexp(t, `hung-leader on virtual with the manager polling, seed 1, digest [0-9a-f]{16}`, c.stdout)
	require.Contains(t, c.stdout, "still calls itself leader")
	full := call(t.Context(), "run", "hung-leader", "--transcript=full")
	require.Greater(t, len(full.stdout), 2*len(c.stdout))
	require.Regexp(t, `\[ *\d+\.\d{9}s\]`, full.stdout)
}

// With --seeds, run reports the lowest seed that does not pass, although higher seeds run at the same time and may end earlier.
func TestSearchStopsAtFirstFailingSeed(t *testing.T) {
	testutil.SkipIfShort(t)
	first := uint64(20)
	for !drawsHang(rand.New(rand.NewPCG(first, 0)).IntN) {
		first++
	}
	c := call(t.Context(), "run", "by-luck", "--manager", "watching", "--seeds", "20-60")
	require.Equal(t, exitFailed, c.code, c.stdout)
	require.Contains(t, c.stdout, fmt.Sprintf("seed %d is the first of 20-60 that did not pass, with by-luck on virtual\n", first))
	require.Contains(t, c.stdout, fmt.Sprintf("%d passed, 1 failed, 0 not judged; 1 new problem, 0 known\n", first-20))
	require.Regexp(t, fmt.Sprintf(`(?m)^by-luck +virtual +watching +counters +%d +>14\.450s +\S+ +FAILED: `, first-19), c.stdout)
	require.Regexp(t, fmt.Sprintf(`(?m)Again: .* --seed %d$`, first), c.stdout)
	require.Equal(t, 1, strings.Count(c.stdout, "Again:"))
}

func TestSearchCountsPassingSeeds(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "run", "calm", "--seeds", "1-5")
	require.Equal(t, exitPassed, c.code, c.stdout)
	require.Regexp(t, `(?m)^SCENARIO +ENGINE +MANAGER +WORKLOAD +SEEDS +RECOVERY`, c.stdout)
	require.Regexp(t, `(?m)^calm +virtual +polling +counters +5 +- +- +passed`, c.stdout)
	require.Contains(t, c.stdout, "5 passed, 0 failed, 0 not judged\n")
}

func TestInvalidScenarioIsUsageError(t *testing.T) {
	c := call(t.Context(), "run", "two-members")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stdout,
		"two-members on virtual with the manager polling: not judged: cluster alpha has 2 members: want 1, 3 or 5\n")
}

// If the process of a run dies of a panic that cannot be traced to the manager, the run is not judged, and the result quotes the panic.
func TestCrashedChildIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, engine := range []string{virtualName, embeddedName} {
		c := call(t.Context(), "run", "calm", "--manager", "dying", "--engine", engine)
		require.Equal(t, exitNotJudged, c.code)
		require.Contains(t, c.stdout,
			"calm on "+engine+" with the manager dying: not judged: the run's process died: panic: at the disco (exit status 2)\n")
		require.Contains(t, c.stdout, "newDying")
		require.Contains(t, c.stdout, "0 passed, 0 failed, 1 not judged")
		require.NotContains(t, c.stdout, "FAILED")
		require.Regexp(t, `not judged in \d+\.\ds: the run's process died`, c.stderr)
	}
}

// The three runs end as not judged, failed and passed. A failure is the worst of these outcomes, so it decides the exit code.
func TestTheWorstOutcomeIsTheExitCode(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "run", "two-members", "hung-leader", "calm", "--manager", "watching")
	require.Equal(t, exitFailed, c.code)
	require.Contains(t, c.stdout, "1 passed, 1 failed, 1 not judged")
}

func TestFirstStopsAtANewFailure(t *testing.T) {
	testutil.SkipIfShort(t)
	args := []string{"run", "two-members", "hung-leader", "calm", "--manager", "watching", "--first"}
	c := call(t.Context(), args...)
	require.Equal(t, exitFailed, c.code, c.stderr)
	require.Contains(t, c.stdout, "0 passed, 1 failed, 1 not judged; 1 new problem, 0 known\n")
	require.Contains(t, c.stdout, "stopped at the first new failure, after 2 of 3 runs\n")

	known := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(known, []byte("hung-leader: stale-watch\n"), 0o600))
	c = call(t.Context(), append(args, "--known", known)...)
	require.Contains(t, c.stdout, "1 passed, 0 failed, 1 not judged, 1 failed as known; ")
	require.NotContains(t, c.stdout, "stopped")
}

func TestKnownFailuresDoNotFailRun(t *testing.T) {
	testutil.SkipIfShort(t)
	known := filepath.Join(t.TempDir(), "known.txt")
	run := func(line string) callResult {
		t.Helper()
		require.NoError(t, os.WriteFile(known, []byte("# seen in May\n"+line+"\n"), 0o600))
		return call(t.Context(), "run", "hung-leader", "--manager", "watching", "--known", known)
	}
	c := run("hung-leader: leaks")
	require.Equal(t, exitFailed, c.code)
	found := regexp.MustCompile(`(?m)FAILED: (freshness.*)$`).FindStringSubmatch(c.stdout)
	require.NotNil(t, found, c.stdout)
	c = run("hung-leader: " + found[1])
	require.Equal(t, exitPassed, c.code)
	require.Contains(t, c.stdout, "known: freshness\n")
	require.Contains(t, c.stdout, "0 passed, 0 failed, 0 not judged, 1 failed as known; ")
	require.NotContains(t, strings.ToLower(c.stdout), "again: ")
	require.Equal(t, exitPassed, run("hung-leader: stale-watch").code)
	c = run("\x1b[31mhung-leader:\u00a0" + found[1] + "\x1b[0m")
	require.Equal(t, exitPassed, c.code, "copied from a terminal or a page: %s", c.stderr)
	for line, want := range map[string]string{
		"hung-leadr: freshness": `--known: no scenario is called "hung-leadr"; the nearest: hung-leader`,
		"calm: leaks, freshnes": `--known: calm: no problem or check is called "freshnes"; the nearest: freshness`,
	} {
		c = run(line)
		require.Equal(t, exitUsage, c.code)
		require.Contains(t, c.stderr, want)
	}
}

func TestKnownFailuresOfASchedule(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	known, file := filepath.Join(dir, "known.txt"), filepath.Join(dir, "last-night.txt")
	require.NoError(t, os.WriteFile(file, []byte("manager watching\ncluster alpha 3\n5s for 20s HangDisk(alpha/leader)\n"), 0o600))
	require.NoError(t, os.WriteFile(known, []byte("another: leaks\nlast-night: freshness, honesty\n"), 0o600))
	for _, command := range []string{"try", "replay"} {
		c := call(t.Context(), command, file, "--known", known)
		require.Equal(t, exitPassed, c.code, c.stdout+c.stderr)
		require.Contains(t, c.stdout, "\nknown: stale-watch (")
	}
}

// The text after FAILED in the table can be copied into a file of known failures.
func TestKnownFileAcceptsTableVerdicts(t *testing.T) {
	known := filepath.Join(t.TempDir(), "known.txt")
	for _, name := range runstate.Requirements {
		require.NoError(t, os.WriteFile(known, []byte("hung-leader-disk: "+name+", freshness by 10.8s, honesty\n"), 0o600))
		read, err := readKnownFailures(known, nil, nil)
		require.NoError(t, err)
		require.Equal(t, "[hung-leader-disk: "+name+" hung-leader-disk: freshness hung-leader-disk: honesty]", fmt.Sprint(read))
	}
}

func TestSkippedChecksAreNotListedForAController(t *testing.T) {
	skipped := []*harness.Result{{Verdicts: []record.Verdict{{Check: "isolation", Outcome: record.Skipped}}}}
	for _, controller := range []bool{false, true} {
		var out bytes.Buffer
		printer{verbose: true, controller: controller}.print(&out, skipped)
		require.Equal(t, !controller, strings.Contains(out.String(), "isolation not checked"))
	}
}

func TestTableGroupsCausesWorstFirst(t *testing.T) {
	result := func(scenario string, outcome record.Outcome, checkName, evidence string) *harness.Result {
		r := &harness.Result{
			Scenario: scenario, Engine: virtualName, Manager: "m", Workload: "w", Outcome: outcome,
			Again: "run " + scenario,
		}
		if checkName != "" {
			r.Verdicts = []record.Verdict{{Check: checkName, Outcome: record.Failed, Evidence: evidence + "\nfigures"}}
		}
		return r
	}
	nothing := result("b", record.Skipped, "", "")
	nothing.Cause = "it owns nothing"
	elsewhere := result("a", record.Failed, "leaks", "3 watches are open")
	elsewhere.Engine = embeddedName
	var out bytes.Buffer
	printer{verbose: true}.print(&out, []*harness.Result{
		result("a", record.Failed, "leaks", "2 watches are open"), nothing,
		result("c", record.Failed, "freshness", "m2 hung"), result("e", record.Passed, "", ""),
		result("d", record.Failed, "leaks", "1 watches are open"), elsewhere,
	})
	require.Equal(t, `SCENARIO  ENGINE    MANAGER  WORKLOAD  RECOVERY  BOUND  VERDICT
c         virtual   m        w         -         -      FAILED: freshness
a         virtual   m        w         -         -      FAILED: leaks
d         virtual   m        w         -         -      FAILED: leaks
a         embedded  m        w         -         -      FAILED: leaks
e         virtual   m        w         -         -      passed
b         virtual   m        w         -         -      skipped

m has 2 problems:

1. freshness: m2 hung
   Seen in: c

2. leaks: 2 watches are open
   Seen in: a, d, a on embedded

c on virtual with the manager m: FAILED
  freshness: m2 hung
    figures
  again: run c

a on virtual with the manager m: FAILED
  leaks: 2 watches are open
    figures
  again: run a
  same cause in 2 more: d, a on embedded

b on virtual with the manager m: skipped: it owns nothing
  again: run b

1 passed, 4 failed, 0 not judged, 1 skipped; 2 new problems, 0 known
`, out.String())
}
