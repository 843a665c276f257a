package shrink

import (
	"flag"
	"go/format"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

var update = flag.Bool("update", false, "write the golden file again")

// example returns a shrunk failure on the given engine, as the shrinker would report it.
func example(t *testing.T, engine string) Found {
	t.Helper()
	found := Found{Check: "no way back", Cause: Cause{
		From: 12 * time.Second,
		Text: "The failure occurs once HangDisk(alpha/m1) has lasted 7.0s.", Kind: "HangDisk on the leader",
	}}
	found.Result = &harness.Result{
		Engine: engine, Manager: "resume-from-zero", Workload: "services", Seed: 17, Outcome: record.Failed,
		Verdicts: []record.Verdict{{
			Check: "no way back", Outcome: record.Failed,
			Evidence: "alpha: revision 7\x00\ufeffafter revision 9\nfigures",
		}},
	}
	found.Schedule = found.annotate(parse(t, "generated; cluster alpha 3 tls; watch alpha/leader; 5s for 7s HangDisk(alpha/leader)"))
	return found
}

func TestShrunkScheduleKeepsSeedZero(t *testing.T) {
	found := example(t, "virtual")
	found.Result.Seed = 0

	saved := found.annotate(parse(t, "seed 17; until 1s")).String()
	require.Contains(t, saved, "\nseed 0\n")
	require.Equal(t, saved, parse(t, saved).String())
}

func TestWriteSavesAnnotatedSchedule(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	file, err := example(t, "virtual").Write(dir)
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "no-way-back-resume-from-zero-17.txt"), file)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, `# no way back fails: alpha: revision 7 after revision 9
# The failure occurs once HangDisk(alpha/m1) has lasted 7.0s.
manager resume-from-zero
workload services
seed 17
fails no way back
cluster alpha 3 tls
watch alpha/leader
5s for 7s HangDisk(alpha/leader)
`, string(text))
	read, err := schedule.Parse(string(text))
	require.NoError(t, err)
	require.Equal(t, example(t, "virtual").Schedule, read)
	require.FileExists(t, filepath.Join(dir, "no_way_back_resume_from_zero_17_test.go"))
}

func TestGoTestUsesDirectoryPackage(t *testing.T) {
	for file, want := range map[string]string{"": "schedules_test", "main.go": "main_test", "own_test.go": "main_test"} {
		dir := t.TempDir()
		if file != "" {
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte("package main\n"), 0o600))
		}
		for range 2 { // The second Write must not be misled by the test file that the first one wrote.
			_, err := example(t, "virtual").Write(dir)
			require.NoError(t, err)
			text, err := os.ReadFile(filepath.Join(dir, "no_way_back_resume_from_zero_17_test.go"))
			require.NoError(t, err)
			require.Regexp(t, "^package "+want+"\n", string(text))
		}
	}
}

func TestWriteKeepsACompletedTest(t *testing.T) {
	dir := t.TempDir()
	completed := filepath.Join(dir, "no_way_back_resume_from_zero_17_test.go")
	require.NoError(t, os.WriteFile(completed, []byte("package mine\n"), 0o600))
	file, err := example(t, "virtual").Write(dir)
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "no-way-back-resume-from-zero-17-2.txt"), file)
	text, err := os.ReadFile(completed)
	require.NoError(t, err)
	require.Equal(t, "package mine\n", string(text))
	text, err = os.ReadFile(filepath.Join(dir, "no_way_back_resume_from_zero_17_2_test.go"))
	require.NoError(t, err)
	require.Contains(t, string(text), "func TestNoWayBackResumeFromZero17_2(")
}

func TestFoundWriteErrorIncludesPath(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	_, err := example(t, "virtual").Write(file)
	require.ErrorContains(t, err, file)
}

// The golden files hold the Go tests that a user would paste, so they must be formatted and compile without changes. This test checks the
// formatting, and make lint compiles them.
func TestGoTestMatchesGoldenFiles(t *testing.T) {
	for _, engine := range []string{"virtual", "embedded", "process 3.5.21"} {
		golden := filepath.Join("testdata", strings.Fields(engine)[0], "pasted_test.go")
		got := example(t, engine).GoTest()
		if *update {
			require.NoError(t, os.WriteFile(golden, got, 0o644))
		}
		want, err := os.ReadFile(golden)
		require.NoError(t, err)
		require.Equal(t, string(want), string(got))
		formatted, err := format.Source(got)
		require.NoError(t, err)
		require.Equal(t, string(formatted), string(got))
	}
}

func TestGoTestKeepsUserLimits(t *testing.T) {
	found := example(t, "virtual")
	found.Schedule = found.annotate(parse(t, "within 3s Kill=5s; until 1s"))
	require.Contains(t, string(found.GoTest()), "\nwithin 3s Kill=5s\n")
}

func TestGoTestMayContainABacktick(t *testing.T) {
	found := example(t, "virtual")
	found.Schedule = parse(t, "1s for 2s Failpoint(alpha, example.com/shop/x, return(\"a`b\"))")
	_, err := format.Source(found.GoTest())
	require.NoError(t, err)
}

func TestWriteInInitFolderOmitsGoTest(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("go.mod", []byte("// Created by stormwatch init\n"), 0o600))
	file, err := example(t, "virtual").Write("failures")
	require.NoError(t, err)
	written, err := filepath.Glob("failures/*")
	require.NoError(t, err)
	require.Equal(t, []string{file}, written)
}

func TestSavedScheduleDropsItsEarlierComment(t *testing.T) {
	s := parse(t, largeSchedule)
	s.About = []string{"Drawn. A cluster may lose its quorum."}
	hangs := func(s schedule.Schedule) bool { _, found := findStep(s, "HangDisk(alpha/m4)"); return found }
	found, err := Shrinker{Try: fakeTry(hangs)}.Shrink(t.Context(), s, failingCheck)
	require.NoError(t, err)
	evidence := failingCheck + " fails: " + found.evidence()
	require.Equal(t, []string{evidence, found.Cause.Text}, found.Schedule.About)
	require.Equal(t, []string{evidence}, Unshrunk(s, found.Result, found.Verdict()).Schedule.About)
}
