package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// useTwoCandidates changes to a new folder, and gives the commands two candidates: polling is correct, and watching has stale-watch.
func useTwoCandidates(t *testing.T) {
	t.Helper()
	t.Setenv(envTwoCandidates, "yes")
	t.Chdir(t.TempDir())
}

func callLine(t *testing.T, line string) callResult {
	t.Helper()
	return call(t.Context(), strings.Fields(line)...)
}

func writeKnown(t *testing.T, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile("known.txt", []byte(text), 0o600))
}

func TestDefaultCandidatesAreTheUsersOwn(t *testing.T) {
	keys, locks := []*harness.Workload{{Name: "keys"}}, []*harness.Workload{{Name: "locks"}}
	reference := harness.Candidate{Name: "reference", Workloads: keys, BuiltInName: "reference"}
	sound := harness.Candidate{Name: "sound", Workloads: keys, BuiltInName: "sound"}
	broken := harness.Candidate{Name: "broken", Workloads: keys, Caught: "freshness"}
	service := Catalogue{Candidates: []harness.Candidate{
		reference, {Name: "cache", Workloads: keys}, broken, {Name: "election", Workloads: locks},
	}}
	stock := Catalogue{Candidates: []harness.Candidate{reference, sound, broken}}

	for name, test := range map[string]struct {
		catalogue                   Catalogue
		named, workload, want, fail string
	}{
		"leaves out built-in and flawed clients": {catalogue: service, want: "cache election"},
		"takes the first without an own one":     {catalogue: stock, want: "reference"},
		"takes each named client once":           {catalogue: service, named: "broken reference broken", want: "broken reference"},
		"takes the defaults with the workload":   {catalogue: service, workload: "locks", want: "election"},
		"refuses a workload that none supports":  {catalogue: service, workload: "pods", fail: "election cannot be run with"},
		"refuses a named client without it":      {catalogue: service, named: "cache election", workload: "locks", fail: "cache cannot"},
	} {
		t.Run(name, func(t *testing.T) {
			c := test.catalogue
			chosen, err := c.chooseCandidates(strings.Fields(test.named), c.defaultNames(), test.workload)
			if test.fail != "" {
				require.ErrorContains(t, err, test.fail)
				return
			}
			require.NoError(t, err)
			require.Equal(t, strings.Fields(test.want), mapSlice(chosen, candidateName))
		})
	}
}

func TestRunFailsForTheSecondCandidate(t *testing.T) {
	testutil.SkipIfShort(t)
	useTwoCandidates(t)
	summary := fakeGitHubActions(t)

	got := callLine(t, "run hung-leader --seeds 1-1 --junit junit.xml --report page.html")

	require.Equal(t, exitFailed, got.code, got.stderr)
	require.Contains(t, got.stderr, "testing the Go managers polling, watching\n")
	require.Contains(t, got.stdout, "watching has 1 problem:")
	require.Contains(t, got.stdout, "[polling] 1 passed, 0 failed, 0 not judged\n[watching] 0 passed, 1 failed, 0 not judged; 1 new")
	require.Contains(t, got.stdout, "for --known:\n  [watching] hung-leader: stale-watch\n")
	require.Contains(t, got.stderr, "::error title=[watching] stale-watch")
	require.Regexp(t, `(?s)## Stormwatch: \S*polling\S* 1 passed.*## Stormwatch: \S*watching\S* 0 passed`, readText(t, summary))
	require.Contains(t, readText(t, "junit.xml"), `name="watching on virtual" tests="1" failures="1"`)
	require.Contains(t, readText(t, "page.html"), "FAILED (exit status 1): [watching] stale-watch")
}

func TestKnownLineAppliesOnlyToItsCandidate(t *testing.T) {
	testutil.Long(t)
	useTwoCandidates(t)
	for line, want := range map[string]int{
		"[watching] hung-leader: stale-watch": exitPassed,
		"stale-watch":                         exitPassed,
		"[polling] stale-watch":               exitFailed,
		"[waching] stale-watch":               exitUsage,
	} {
		writeKnown(t, line)
		got := callLine(t, "run hung-leader --seeds 1-1 --known known.txt")
		require.Equal(t, want, got.code, "%s\n%s", line, got.stderr)
	}
}

func TestPassesDoNotHideASkippedCandidate(t *testing.T) {
	testutil.SkipIfShort(t)
	useTwoCandidates(t)

	got := callLine(t, "run password --seeds 1-1 --junit junit.xml")

	require.Equal(t, exitNotJudged, got.code, got.stdout)
	require.Contains(t, got.stdout, "[polling] 1 passed")
	require.Contains(t, got.stderr, "[watching] nothing was tested")
	require.Contains(t, readText(t, "junit.xml"), `classname="stormwatch.virtual.watching" name="the runs tested the client"`)
}

func TestFirstStopsBeforeTheNextCandidate(t *testing.T) {
	testutil.Long(t)
	useTwoCandidates(t)

	got := callLine(t, "run hung-leader --manager watching --manager polling --first")
	require.Equal(t, exitFailed, got.code, got.stderr)
	require.Contains(t, got.stdout, "stopped at the first new failure, after 1 of 2 runs")
	require.NotContains(t, got.stdout, "[polling]")

	got = callLine(t, "soak --seeds 4-5 --manager watching,polling --first --plain --explain=false --out night")
	require.Equal(t, exitFailed, got.code, got.stderr)
	require.Contains(t, got.stderr, "stopped at the first new failure, after 1 of 2 managers")
	require.NoFileExists(t, "night/polling/runs.jsonl")
}

func TestCommandsNameTheCandidatesLeftOut(t *testing.T) {
	testutil.SkipIfShort(t)
	useTwoCandidates(t)
	const leftOut = "left out: watching (choose with --manager)\n"

	require.Contains(t, call(t.Context(), "try", "until 1s", "--brief").stdout, leftOut)
	// Two members are invalid, so the lab exits before it opens a port.
	require.Contains(t, callLine(t, "lab --members 2 --manager polling").stderr, leftOut)

	got := call(t.Context(), "try", "until 1s", "--manager", "polling,watching")
	require.Equal(t, exitUsage, got.code)
	require.Contains(t, got.stderr, "this command tests one manager")
}

func TestGateComparesEachCandidateSeparately(t *testing.T) {
	testutil.Long(t)
	t.Setenv(envTwoCandidates, "yes")
	// In the baseline, only polling has the problem that watching has now.
	writeOldBuild(t, `case "$*" in *polling*) `+oldFails(`"oracle":"freshness","diagnosis":"stale-watch"`)+";; esac; "+oldPasses)

	code, output, _ := onTerminal(t.Context(), "run hung-leader --against old")

	require.Equal(t, exitFailed, code, output)
	require.Regexp(t, `(?s)\[polling\]\n\s*fixed: stale-watch \(hung-leader\).*\[watching\]\n.*watching has 1 problem`, output)
	require.Regexp(t, `\n\[polling\] 1 of 1 scenario passed.\n\[watching\] 1 new problem, 0 old. .*\nThe gate FAILED .*\n$`, output)
}

func TestProblemsOfAnAddedCandidateAreNew(t *testing.T) {
	testutil.Long(t)
	t.Setenv(envTwoCandidates, "yes")
	writeOldBuild(t, oldRunsAsUsual)
	require.NoError(t, os.WriteFile("older", []byte("#!/bin/sh\n./old \"$@\" | grep -v '\"name\":\"watching\"'\n"), 0o700))

	code, output, _ := onTerminal(t.Context(), "run calm --against older")
	require.Equal(t, exitPassed, code, output)
	require.Contains(t, output, "note: the old build has no manager watching")

	code, output, _ = onTerminal(t.Context(), "run hung-leader --against older")
	require.Equal(t, exitFailed, code, output)
	require.Contains(t, output, "It counts as new, since the old build skipped this: it lacks this manager.")
}

func TestSoakTestsResumesAndMergesEachCandidate(t *testing.T) {
	testutil.Long(t)
	useTwoCandidates(t)
	const soakLine = "soak --seeds 4-5 --for 2h --plain --explain=false "

	got := callLine(t, soakLine+"--shard 0/2 --out even")
	require.NotEqual(t, exitUsage, got.code, got.stderr)
	for _, name := range []string{"polling", "watching"} {
		params, err := soak.ReadParams(filepath.Join("even", name))
		require.NoError(t, err)
		require.Equal(t, soak.Length(time.Hour), params.For)
	}

	// An interrupt before the first run leaves only the parameters, from which --resume must find both candidates.
	require.Equal(t, exitNotJudged, callInterrupted(t, soakLine+"--shard 1/2 --out odd").code)
	got = callLine(t, "soak --resume --plain --explain=false --out odd --report page.html")
	require.Contains(t, got.stderr, "testing the Go managers polling, watching, which soak.json names")
	require.Regexp(t, `(?s)soak of polling on virtual: 1 schedule.*soak of watching on virtual: 1 schedule`, readText(t, "page.html"))

	got = callLine(t, "merge even odd --json summaries.json --junit junit.xml --plot night.svg")
	require.Equal(t, exitFailed, got.code, got.stderr)
	require.Contains(t, got.stdout, "for --known:\n  [watching] stale-watch\n")
	require.Regexp(t, `(?s)name="polling on virtual" tests="\d" failures="0".*name="watching on virtual"`, readText(t, "junit.xml"))
	require.FileExists(t, "night-watching.svg")
	summaries := json.NewDecoder(strings.NewReader(readText(t, "summaries.json")))
	for _, name := range []string{"polling", "watching"} {
		var s soak.Summary
		require.NoError(t, summaries.Decode(&s))
		require.Equal(t, name, s.Manager)
		require.Equal(t, 2, s.Schedules)
	}

	writeKnown(t, "[polling] freshness")
	require.Equal(t, exitFailed, callLine(t, "merge even odd --known known.txt").code)
	writeKnown(t, "[watching] freshness")
	got = callLine(t, "merge even odd --known known.txt")
	require.Equal(t, exitPassed, got.code, got.stdout)

	require.NoError(t, os.RemoveAll("even/watching"))
	require.NoError(t, os.RemoveAll("odd/watching"))
	got = callLine(t, "merge even odd")
	require.Equal(t, exitUsage, got.code)
	require.Contains(t, got.stderr, "watching is not a soak directory")
}

func TestSoakRefusesAFolderOfOtherCandidates(t *testing.T) {
	useTwoCandidates(t)
	const soakLine = "soak --seeds 1-2 --plain "
	callInterrupted(t, soakLine+"--manager polling --out one")
	callInterrupted(t, soakLine+"--out both")

	const wantBoth = "both has a soak of the managers polling, watching"
	for flags, want := range map[string]string{
		"--out one":                             "one has a soak of one manager",
		"--out both --manager polling --resume": wantBoth,
		"--out both --manager polling,dying":    wantBoth,
	} {
		got := callLine(t, soakLine+flags)
		require.Equal(t, exitUsage, got.code, flags)
		require.Contains(t, got.stderr, want, flags)
	}
	got := callInterrupted(t, "soak --resume --plain --out one")
	require.Contains(t, got.stderr, "testing the Go manager polling, which soak.json names\nleft out: watching")
}

func TestSoakFirstContinuesAfterAKnownFailure(t *testing.T) {
	testutil.SkipIfShort(t)
	useTwoCandidates(t)
	writeKnown(t, "freshness: HangDisk on the watched leader")
	callLine(t, "soak --seeds 4-5 --for 2h --manager watching,polling --plain --explain=false --out night")

	// Both runs of watching get the same problem. The first was shrunk to the known cause, and the time ran out before the second was.
	const runsFile = "night/watching/runs.jsonl"
	var edited bytes.Buffer
	for text := range strings.Lines(readText(t, runsFile)) {
		var l soak.Line
		require.NoError(t, json.Unmarshal([]byte(text), &l))
		l.Outcome = record.Failed
		l.Failed = []soak.Failure{{Check: "freshness", Diagnosis: "stale-watch"}}
		l.Elapsed = float64(time.Hour.Milliseconds())
		if l.Seed == 4 {
			l.Explained = []soak.Explained{{Check: "freshness", Kind: "HangDisk on the watched leader"}}
		}
		require.NoError(t, json.NewEncoder(&edited).Encode(l))
	}
	require.NoError(t, os.WriteFile(runsFile, edited.Bytes(), 0o600))

	got := callLine(t, "soak --resume --first --plain --known known.txt --out night")

	require.Contains(t, got.stdout, "0 new problems, 1 known")
	require.Contains(t, got.stdout, "soak of polling on virtual", got.stderr)
}

func TestSoakGivesEachNameItsOwnFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	names := []string{"api/cache", "api cache", "api-cache", "..", "a,b"}
	c := catalogue()
	template := c.Candidates[0]
	c.Candidates = nil
	args := strings.Fields("soak --seeds 1-2 --plain --out night")
	for _, name := range names {
		template.Name = name
		c.Candidates = append(c.Candidates, template)
		args = append(args, "--manager", name)
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()

	var output bytes.Buffer
	Execute(interrupted, c, args, &output, &output)

	files, err := filepath.Glob("night/*/soak.json")
	require.NoError(t, err)
	require.Len(t, files, len(names), output.String())
}

func TestSoakResumesTheManagersInAnyOrder(t *testing.T) {
	useTwoCandidates(t)
	callInterrupted(t, "soak --seeds 1-2 --plain --out both")

	got := callInterrupted(t, "soak --resume --plain --manager watching,polling --out both")

	require.Equal(t, exitNotJudged, got.code, got.stderr)
}

func TestMergeKnowsTheManagerOfASubfolder(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Chdir(t.TempDir()) // in the default catalogue, watching is not among the user's own candidates
	callLine(t, "soak --seeds 4-5 --manager polling,watching --plain --explain=false --out night")
	writeKnown(t, "")

	got := callLine(t, "merge night/watching --known known.txt")
	require.Contains(t, got.stdout, "for --known:\n  [watching] stale-watch\n")

	got = callLine(t, "merge night night/watching")
	require.Equal(t, 1, strings.Count(got.stdout, "[watching]\n"), got.stdout+got.stderr)
	require.Contains(t, got.stdout, "soak of watching on virtual: 2 schedules")
}

func TestRunProposesKnownLinesInOneBlock(t *testing.T) {
	testutil.SkipIfShort(t)
	useTwoCandidates(t)

	got := callLine(t, "run hung-leader --seeds 1-1 --within 100ms")

	require.Equal(t, 1, strings.Count(got.stdout, "To accept the new failures"), got.stdout)
	require.Regexp(t, `for --known:\n  \[polling\] .*\n  \[watching\] hung-leader: `, got.stdout)
}
