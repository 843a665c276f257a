package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const hang = "HangDisk(alpha/leader) for 30s"

func TestTryRunsInlineScheduleOnEachEngine(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	c := call(t.Context(), "try", "HangDisk(alpha/leader) at 1s for 2s", "--engine", "all", "--brief")
	endIfStalled(t, c)
	require.Equal(t, exitPassed, c.code, c.stdout)
	require.Regexp(t, `(?m)^schedule +virtual +polling +counters +\S+ +\S+ +passed`, c.stdout)
	require.Regexp(t, `(?m)^schedule +embedded +polling +counters +\S+ +\S+ +passed`, c.stdout)
}

func TestTryPrintsRerunCommand(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "try", hang, "--manager", "watching", "--seed", "3", "--within", "HangDisk=9s")
	require.Equal(t, exitFailed, c.code)
	require.Contains(t, c.stdout, " try '"+hang+"' --engine virtual --manager watching --workload counters --seed 3 --within HangDisk=9s\n")
}

func TestTryJudgesFaultWithoutFor(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "try", "HangDisk(alpha/leader)", "--manager", "watching", "--brief")
	require.Equal(t, exitFailed, c.code, c.stdout)

	c = call(t.Context(), "try", "HangDisk(alpha/leader); fails freshness", "--manager", "watching", "--brief")
	require.Equal(t, exitPassed, c.code, "a saved failure plays as it was saved: %s", c.stdout)
	require.Contains(t, c.stderr, "warning: 5s HangDisk(alpha/leader): the schedule ends then, so the fault is healed at once")
}

func TestTryAllowsLeftOutStepsOnlyInGeneratedSchedules(t *testing.T) {
	testutil.SkipIfShort(t)
	const steps = "1s for 3s Kill(alpha/m1); 2s for 1s HangDisk(alpha/m1); 2s for 1s Freeze(alpha/m1)"
	c := call(t.Context(), "try", steps, "--brief")
	require.Equal(t, exitNotJudged, c.code, c.stdout)
	require.Contains(t, c.stdout, "not judged: a step was left out: HangDisk(alpha/m1): member alpha/m1 is down")
	require.Contains(t, c.stdout, "remove that step")

	c = call(t.Context(), "try", steps+"; generated", "--brief")
	require.Equal(t, exitPassed, c.code, c.stdout)
	require.Contains(t, c.stdout, "not tested: a step was left out: HangDisk(alpha/m1): member alpha/m1 is down")
	require.Contains(t, c.stdout, "not tested: a step was left out: Freeze(alpha/m1): member alpha/m1 is down")
}

func TestTryNeedsOneFaultThatTestsTheClient(t *testing.T) {
	testutil.SkipIfShort(t)
	const (
		start = "cluster alpha 3; watch alpha/follower; "
		miss  = "1s LoseLease(alpha); "
		short = "1s for 3s SilenceWatch(alpha/watched); "
	)
	for name, test := range map[string]struct {
		args []string
		code int
		want string
	}{
		"a miss beside a backup": {
			[]string{start + miss + "2s Backup(alpha)"}, exitNotJudged, "LoseLease(alpha) touched nothing",
		},
		"a fault that misses": {
			[]string{start + miss}, exitNotJudged, "LoseLease(alpha) touched nothing: the client had no lease; choose",
		},
		"a fault that is short": {
			[]string{start + short}, exitNotJudged, "no fault lasted long enough",
		},
		"a fault that ends within the usual lag": {
			[]string{start + "1s for 1s HangDisk(alpha/watched)"}, exitNotJudged, "no fault lasted long enough",
		},
		"a fault on the leader that ends within the usual lag": {
			[]string{start + "1s for 1ms HangDisk(alpha/leader)"}, exitNotJudged, "HangDisk ended after only 1ms",
		},
		"a fault after Close": {
			[]string{start + "1s Close(); 2s for 20s HangDisk(alpha/leader)"}, exitNotJudged, "the client was not using alpha",
		},
		"a fault on events while no key changes": {
			[]string{start + "1s for 22s Rest(alpha); 2s for 20s WithholdEvents(alpha/watched)"}, exitNotJudged, "no event to withhold",
		},
		"a short fault that ends a connection": {
			[]string{start + "1s for 1s Kill(alpha/watched)"}, exitPassed, "passed",
		},
		"a short fault and limit": {
			[]string{start + short, "--within", "20s"}, exitPassed, "passed",
		},
		"a request that never comes": {
			[]string{start + "1s LoseResponse(alpha, 1, Put)"}, exitNotJudged, "touched nothing",
		},
		"a miss beside a hit": {
			[]string{start + miss + "5s Restart(alpha/watched)"}, exitPassed, "LoseLease(alpha) touched nothing",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := call(t.Context(), append([]string{"try", "--manager", "watching", "--brief"}, test.args...)...)
			require.Equal(t, test.code, c.code, c.stdout)
			require.Contains(t, c.stdout, test.want)
		})
	}
}

func TestTryReportsAFaultThatFailsAlone(t *testing.T) {
	testutil.SkipIfShort(t)
	// The second fault moves the watch to a healthy member, and so hides that the client would never have left by itself.
	const steps = "cluster alpha 3; watch alpha/m1; 1s for 40s WithholdEvents(alpha/m1); 2s for 39s Kill(alpha/m1)"
	c := call(t.Context(), "try", steps, "--manager", "watching", "--brief")
	require.Equal(t, exitFailed, c.code, c.stdout)
	require.Regexp(t, `Again: .* try '[^']*WithholdEvents\(alpha/m1\); until 41s'`, c.stdout)
	require.NotContains(t, c.stdout, "Kill")

	c = call(t.Context(), "replay", steps, "--manager", "watching", "--brief")
	require.Equal(t, exitPassed, c.code, "replay must rerun nothing: %s", c.stdout)
}

func TestTryRefusesMissingMemberExceptInSavedFailure(t *testing.T) {
	testutil.SkipIfShort(t)
	const steps = "1s for 1s HangDisk(alpha/m4); 1s Compact(alpha)"
	c := call(t.Context(), "try", steps, "--brief")
	require.Equal(t, exitUsage, c.code, c.stdout)
	require.Contains(t, c.stderr, "there is no member alpha/m4")

	c = call(t.Context(), "try", steps+"; fails freshness", "--brief")
	require.Equal(t, exitPassed, c.code, c.stdout+c.stderr)
	require.Contains(t, c.stdout, "not tested: a step was left out: HangDisk(alpha/m4)")
}

func TestIgnoredForGivesOneWarning(t *testing.T) {
	s, err := schedule.Parse("for 1m Restart(alpha/m1); for 1m Restart(alpha/m2); for 9s Compact(alpha); Backup(alpha); Kill(alpha/m3)")
	require.NoError(t, err)

	var out strings.Builder
	warnIgnoredLengths(&out, s)
	require.Equal(t, `warning: 5s for 1m Restart(alpha/m1): Restart ends by itself, so "for" does not make it last; `+
		"to keep the member down for that long, write Kill\n"+
		`warning: 5s for 9s Compact(alpha): Compact ends by itself, so "for" does not make it last; remove "for"`+"\n", out.String())
}

func TestTryReadsAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "may-2026.txt")
	require.NoError(t, os.WriteFile(file, []byte("# the leader hangs\ncluster alpha 3\n5s for 30s HangDisk(alpha/leader)\n"), 0o600))
	c := call(t.Context(), "try", file, "--manager", "watching")
	require.Equal(t, exitFailed, c.code, c.stderr)
	require.Regexp(t, `(?m)^may-2026 +virtual +watching`, c.stdout)
	require.Contains(t, c.stdout, " try "+shell.Quote(file)+" --engine virtual")
}

func TestTryReadsTheStandardInput(t *testing.T) {
	got, _, err := readSchedule("try", "-", strings.NewReader("cluster alpha 3\n"+hang+"\n"))
	require.NoError(t, err)
	require.Equal(t, scheduleName, got.Scenario.Name)
	require.Equal(t, []string{"try", "cluster alpha 3\n" + hang + "\n"}, got.words, "what was piped in is a part of the command")
	_, _, err = readSchedule("try", "-", new(bytes.Buffer))
	require.ErrorContains(t, err, "the schedule has no step")
}

func TestAScheduleMayHaveThousandsOfSteps(t *testing.T) {
	file := filepath.Join(t.TempDir(), "long.txt")
	require.NoError(t, os.WriteFile(file, []byte("cluster alpha 1\n"+strings.Repeat("1m10.000001s Apply(alpha)\n", 5000)), 0o600))
	c := call(t.Context(), "try", file, "--brief")
	require.Equal(t, exitPassed, c.code, c.stdout)
}

// A schedule, a --known list and a token must be text files. A command rejects any other file at once, with an error that names the file.
func TestNonTextInputIsRejected(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("program", []byte("\x7fELF\x02\x01\x01\x00\x00"), 0o600))
	require.NoError(t, os.Mkdir("folder", 0o700))
	for file, want := range map[string]string{
		"/dev/zero": "/dev/zero: it is too large: want at most 16 MB of text",
		"program":   "program: it is not text: it contains NUL bytes",
		"folder":    "read folder: is a directory",
		"missing":   "missing",
	} {
		for _, args := range [][]string{
			{"try", file},
			{"replay", file},
			{"shrink", file},
			{"run", "calm", "--known", file},
			{"merge", "night", "--known", file},
			{"lab", "--token-file", file},
			{"heal", "--token-file", file},
		} {
			c := call(t.Context(), args...)
			require.Equal(t, exitUsage, c.code, "%v: %s", args, c.stderr)
			require.Contains(t, c.stderr, want, args)
		}
	}
	_, _, err := readSchedule("try", "-", strings.NewReader("\x00\x01"))
	require.EqualError(t, err, "read the schedule from standard input: it is not text: it contains NUL bytes")
}
