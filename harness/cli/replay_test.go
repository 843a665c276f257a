package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// scheduleFile writes a schedule into a file.
func scheduleFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "last-night.txt")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

const hangAlphaSchedule = "cluster alpha 3\n5s for 20s HangDisk(alpha/leader)\n"

func TestReplayReportsWhetherFailureRecurs(t *testing.T) {
	testutil.SkipIfShort(t)
	file := scheduleFile(t, "# it hung\nmanager watching\nworkload counters\nseed 3\nfails freshness\n"+hangAlphaSchedule)
	c := call(t.Context(), "replay", file)
	require.Equal(t, exitFailed, c.code, c.stderr)
	require.Regexp(t, `(?m)^last-night +virtual +watching +counters +\S+ +\S+ +FAILED`, c.stdout)
	require.Contains(t, c.stdout, "last-night on virtual: fails again: freshness\n")
	require.Contains(t, c.stdout, " replay "+shell.Quote(file)+" --engine virtual --manager watching --workload counters --seed 3\n")

	c = call(t.Context(), "replay", file, "--manager", "polling", "--json", "-")
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Contains(t, c.stderr, "last-night on virtual: passes now\n")
	require.Equal(t, uint64(3), *readLines(t, c.stdout)[0].Seed)

	c = call(t.Context(), "try", file)
	require.Equal(t, exitFailed, c.code, "try takes the run from the file too")
	require.NotContains(t, c.stdout, "fails again")
}

func TestReplayDistinguishesSeedZeroFromNone(t *testing.T) {
	testutil.SkipIfShort(t)
	for line, want := range map[string]uint64{"seed 0": 0, "": 1} {
		file := scheduleFile(t, line+"\nfails freshness\ncluster alpha 1\nuntil 1s\n")
		c := call(t.Context(), "replay", file, "--brief", "--json", "-")
		require.Equal(t, exitPassed, c.code, c.stderr)
		require.Equal(t, want, *readLines(t, c.stdout)[0].Seed, line)
	}
}

func TestReplayNeedsOnlyTheSchedule(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "replay", scheduleFile(t, hangAlphaSchedule))
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Regexp(t, `(?m)^last-night +virtual +polling +counters +- +- +passed`, c.stdout)
	require.NotContains(t, c.stdout, "passes now", "nothing is known to fail")
	c = call(t.Context(), "replay", scheduleFile(t, "fails own keys\nmanager watching\n"+hangAlphaSchedule), "--seeds", "4-5")
	require.Equal(t, exitFailed, c.code, c.stderr)
	require.Contains(t, c.stdout, "last-night on virtual: fails a different check: freshness")
	require.Contains(t, c.stdout, "seed 4 is the first of 4-5 that did not pass")
}

func TestReplayComparisonReportsNotJudged(t *testing.T) {
	require.Equal(t, "not judged", comparison(&harness.Result{Outcome: record.NotJudged}, "freshness"))
}

// An exact replay depends on the memory contents of the run's process. A saved file must therefore give that process the same spec as the
// typed schedule did, without the file's comments and metadata.
func TestSpecOmitsScheduleMetadata(t *testing.T) {
	typed, _, err := readSchedule("try", "generated; cluster alpha 3; 5s for 20s HangDisk(alpha/leader)", nil)
	require.NoError(t, err)
	const saved = "# it hung\nmanager watching\nseed 3\nfails freshness\nwithin 3s\n" + hangAlphaSchedule
	kept, s, err := readSchedule("replay", scheduleFile(t, saved), nil)
	require.NoError(t, err)
	require.Equal(t, typed.Scenario, kept.Scenario)
	require.Equal(t, "last-night", kept.scenario())
	require.Equal(t, schedule.Run{Manager: "watching", Seed: 3, Fails: "freshness"}, s.Run)
}

func TestSavedRunsKeepTheLimitsOfTheirSchedule(t *testing.T) {
	testutil.SkipIfShort(t)
	saved := filepath.Join(t.TempDir(), "runs.jsonl")
	c := call(t.Context(), "replay", scheduleFile(t, "within 25s\n"+hangAlphaSchedule), "--json", "-", "--record", saved)
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Contains(t, c.stdout, `"schedule":"within 25s\n`)
	require.Contains(t, readText(t, saved), `"schedule":"within 25s\n`)
}

func TestScheduleWithKnownFailuresPrintsLinesToAdd(t *testing.T) {
	testutil.SkipIfShort(t)
	chdirWithFiles(t, map[string]string{"known.txt": "close-leak"})
	c := call(t.Context(), "try", scheduleFile(t, hangAlphaSchedule), "--manager", "watching", "--known", "known.txt")
	require.Equal(t, exitFailed, c.code, c.stderr)
	require.Contains(t, c.stdout, "add these lines to a file for --known:\n  last-night: ")
}

func TestSavedRunsOfASoakKeepItsLimits(t *testing.T) {
	testutil.SkipIfShort(t)
	saved := filepath.Join(t.TempDir(), "runs.jsonl")
	c := call(t.Context(), "soak", "--plain", "--seeds", "3-3", "--within", "25s", "--out", t.TempDir(), "--record", saved)
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Contains(t, readText(t, saved), `within 25s\n`)
}

func TestOutputsForCISayThatEveryRunWasSkipped(t *testing.T) {
	testutil.SkipIfShort(t)
	chdirWithFiles(t, nil)
	t.Setenv("GITHUB_ACTIONS", "true")
	t.Setenv("GITHUB_STEP_SUMMARY", "summary.md")
	c := call(t.Context(), "try", "cluster alpha 1; 1s for 1s KillManager(1); generated", "--junit", "out.xml")
	require.Equal(t, exitNotJudged, c.code, c.stderr)
	require.Contains(t, readText(t, "out.xml"), `errors="1"`)
	require.Contains(t, readText(t, "summary.md"), "Not judged: nothing was tested")
}
