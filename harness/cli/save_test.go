package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
	"github.com/stormwatch/stormwatch/internal/atomicfile"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// mustReadRuns returns the runs of a file that --record has written.
func mustReadRuns(t *testing.T, file string) []report.Run {
	t.Helper()
	runs, err := readAllRuns(file)
	require.NoError(t, err)
	return runs
}

func TestRecordedRunsReproduceReport(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	runs, page, again := filepath.Join(dir, "runs.jsonl"), filepath.Join(dir, "runs.html"), filepath.Join(dir, "again.html")
	for _, words := range [][]string{
		{"run", "calm", "hung-leader"},
		{"try", "1s for 2s Freeze(alpha/m1)"},
		{"matrix", "--scenario", "calm,hung-leader", "--manager", "polling,watching"},
	} {
		c := call(t.Context(), append(words, "--record", runs, "--report", page, "--title", "Ours & theirs")...)
		require.NotEqual(t, exitUsage, c.code, c.stderr)
		require.Contains(t, verdictOf(t, page), fmt.Sprintf("(exit status %d)", c.code))
		list := mustReadRuns(t, runs)
		require.NotEmpty(t, list)
		for _, r := range list {
			require.Equal(t, words[0] == "try", r.Schedule != "")
			if r.Outcome == record.Passed || r.Outcome == record.Failed {
				require.NotNil(t, r.Record, "%s with %s", r.Scenario, r.Manager)
				require.NotEmpty(t, r.Record.Staleness)
			}
		}
		c = call(t.Context(), "report", runs, "--out", again, "--title", "Ours & theirs")
		require.Equal(t, exitPassed, c.code, c.stderr)
		one, err := os.ReadFile(page)
		require.NoError(t, err)
		other, err := os.ReadFile(again)
		require.NoError(t, err)
		require.Equal(t, verdictLine.ReplaceAllString(string(one), ""), string(other), "only the exit status is not recorded")
		require.Contains(t, string(one), list[0].Scenario)
		require.Contains(t, string(one), "<h1>Ours &amp; theirs</h1>")
	}
}

func TestFailurePointsToRequestedReport(t *testing.T) {
	testutil.SkipIfShort(t)
	page := filepath.Join(t.TempDir(), "runs.html")

	c := call(t.Context(), "run", "hung-leader", "--manager", "watching", "--report", page)

	require.Contains(t, c.stdout, "Details: add --verbose, or open the report.")
}

func TestReportHandlesDamagedRecordFile(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	runs := filepath.Join(dir, "runs.jsonl")
	require.Equal(t, exitPassed, call(t.Context(), "run", "calm", "--record", runs).code)
	text, err := os.ReadFile(runs)
	require.NoError(t, err)
	torn := filepath.Join(dir, "torn.jsonl")
	require.NoError(t, os.WriteFile(torn, append(text, text[:len(text)/2]...), 0o600))
	c := call(t.Context(), "report", torn, "--out", filepath.Join(dir, "page.html"))
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, torn+": run 2 is truncated")
	require.FileExists(t, filepath.Join(dir, "page.html"))

	// A file that is cut off in its first run does not keep the other files from being reported.
	whole := filepath.Join(dir, "whole")
	require.NoError(t, os.WriteFile(whole, text, 0o600))
	require.NoError(t, os.WriteFile(torn, text[:len(text)/2], 0o600))
	c = call(t.Context(), "report", torn, whole, "--out", filepath.Join(dir, "other.html"))
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, torn+": run 1 is truncated")
	require.FileExists(t, filepath.Join(dir, "other.html"))

	for text, want := range map[string]string{
		`{"format":`:          "run 1 is truncated",
		`{"scenario":"calm"}`: "it may come from --json instead of --record", "": "no run in",
	} {
		require.NoError(t, os.WriteFile(torn, []byte(text), 0o600))
		c = call(t.Context(), "report", torn, "--out", filepath.Join(dir, "none.html"))
		require.Equal(t, exitUsage, c.code)
		require.Contains(t, c.stderr, want)
		require.NoFileExists(t, filepath.Join(dir, "none.html"))
	}
	c = call(t.Context(), "report", filepath.Join(dir, "missing"))
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "no such file")
}

func TestUnwritableOutputFailsBeforeRuns(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "no", "such")
	for _, flag := range []string{"--report", "--record", "--junit"} {
		c := call(t.Context(), "run", "calm", "--manager", "polling", flag, missing)
		require.Equal(t, exitUsage, c.code)
		require.True(t, strings.HasPrefix(c.stderr, programName()+": "+flag+": open "+missing), c.stderr)
		require.Contains(t, c.stderr, "name a file in an existing, writable folder")
		require.Empty(t, c.stdout)
	}
}

func TestRunAndMatrixWriteJUnit(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, words := range [][]string{
		{"run", "calm", "hung-leader", "--manager", "watching"},
		{"matrix", "--scenario", "calm,hung-leader", "--manager", "watching"},
	} {
		file := filepath.Join(t.TempDir(), "junit.xml")
		c := call(t.Context(), append(words, "--junit", file)...)
		require.NotEqual(t, exitUsage, c.code, c.stderr)
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Contains(t, string(text), `<testsuite name="watching on virtual" tests="2" failures="1" errors="0"`)
		require.Contains(t, string(text), `name="hung-leader, seed 1"`)
		require.Contains(t, string(text), `<failure message="stale-watch: `)
		require.Contains(t, string(text), "freshness: the view of alpha was ")
		require.Contains(t, string(text), "again: go run ")
	}
}

func TestShrunkCopyIsNoTestCase(t *testing.T) {
	t.Chdir(t.TempDir())
	run := report.Run{Format: report.Format, Scenario: "schedule", Outcome: record.Failed}
	shrunk := run
	shrunk.Inevitable = &report.Inevitable{}
	var saved strings.Builder
	require.NoError(t, report.Write(&saved, run))
	require.NoError(t, report.Write(&saved, shrunk))
	require.NoError(t, os.WriteFile("runs.jsonl", []byte(saved.String()), 0o600))

	c := call(t.Context(), "report", "runs.jsonl", "--junit", "runs.xml")
	require.Equal(t, exitPassed, c.code, c.stderr)
	cases, err := os.ReadFile("runs.xml")
	require.NoError(t, err)
	require.Contains(t, string(cases), `<testsuites name="stormwatch" tests="1" failures="1"`)
}

func TestReportWritesJUnitFromRecords(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	runs, cases, page := filepath.Join(dir, "runs.jsonl"), filepath.Join(dir, "junit.xml"), filepath.Join(dir, "page.html")
	direct := filepath.Join(dir, "direct.xml")
	c := call(t.Context(), "run", "calm", "hung-leader", "--manager", "watching", "--record", runs, "--junit", direct)
	require.Equal(t, exitFailed, c.code, c.stderr)
	c = call(t.Context(), "report", runs, "--junit", cases, "--out", page)
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.FileExists(t, page)
	want, err := os.ReadFile(direct)
	require.NoError(t, err)
	got, err := os.ReadFile(cases)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got), "the outcomes of kept runs are those of the runs")

	t.Chdir(t.TempDir())
	c = call(t.Context(), "report", runs, "--junit", cases, "--out", "")
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Empty(t, c.stderr)
	require.NoFileExists(t, "report.html")
	c = call(t.Context(), "report", runs, "--out", "")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "--out '' and no --junit: nothing would be written")
	c = call(t.Context(), "report", runs, "--out", cases, "--junit", cases)
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "--out and --junit name the same file")
}

func TestResumedSoakKeepsRecordedRuns(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	out, runs, cases := filepath.Join(dir, "out"), filepath.Join(dir, "runs.jsonl"), filepath.Join(dir, "junit.xml")
	page := filepath.Join(dir, "runs.html")
	c := call(t.Context(), "soak", "--seeds", "13-13", "--manager", "watching", "--out", out, "--record", runs, "--explain=false",
		"--junit", cases, "--report", page)
	require.NotEqual(t, exitUsage, c.code, c.stderr)
	require.FileExists(t, cases)
	require.FileExists(t, page)
	text, err := os.ReadFile(runs)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(runs, append(text, text[:len(text)/2]...), 0o600))
	f, err := atomicfile.Open(runs)
	require.NoError(t, err)
	require.NoError(t, f.SetAppend())
	require.NoError(t, report.Write(f, report.Run{Format: report.Format, Seed: 7, Verdicts: []record.Verdict{}}))
	require.NoError(t, f.Close())
	list := mustReadRuns(t, runs)
	require.Len(t, list, 2)
	require.Equal(t, uint64(13), list[0].Seed)
	require.Equal(t, uint64(7), list[1].Seed)
	c = call(t.Context(), "soak", "--out", out, "--resume", "--record", runs, "--explain=false")
	require.NotEqual(t, exitUsage, c.code, c.stderr)
	require.Len(t, mustReadRuns(t, runs), 2, "there was nothing left to run")
}

func TestSaveFlagUsageErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "runs")
	c := call(t.Context(), "run", "calm", "--record", file, "--junit", file)
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "--record and --junit name the same file, "+file)
	require.NoFileExists(t, file)
	c = call(t.Context(), "run", "calm", "--report", "-")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "--report -: want a file name")
	c = call(t.Context(), "run", "calm", "--title", "ours")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "--title needs --report")
}

// The record of a run takes several hundred kilobytes, so the saver keeps only a limited number of records in memory for the HTML report.
// The --record file still gets all of them.
func TestSaverLimitsRecordsInMemory(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	flags := saveFlags{
		page: filepath.Join(dir, "runs.html"), runs: filepath.Join(dir, "runs.jsonl"),
		junit: filepath.Join(dir, "junit.xml"),
	}
	var files outputs
	k, err := flags.open(&files)
	require.NoError(t, err)
	const total = 2000
	for i := range total {
		r := &harness.Result{
			Scenario: "drawn", Engine: virtualName, Manager: "mine", Seed: uint64(i), Outcome: record.Passed,
			Record: &record.Record{Run: &record.Run{Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1"}}}}},
		}
		if i%4 == 0 {
			r.Outcome = record.Failed
		}
		k.save(r, "", nil)
	}
	held, failures := 0, 0
	for _, r := range k.pageRuns.Runs {
		if r.Record == nil {
			continue
		}
		if held++; r.Outcome == record.Failed {
			failures++
		}
	}
	require.Less(t, held, 2*page.MaxRuns)
	require.Equal(t, page.MaxRuns, failures)
	k.close(&err)
	files.close(&err)
	require.NoError(t, err)
	runs := mustReadRuns(t, flags.runs)
	require.Len(t, runs, total)
	for _, r := range runs {
		require.NotNil(t, r.Record, "the file has all")
	}
	cases, err := os.ReadFile(flags.junit)
	require.NoError(t, err)
	require.Contains(t, string(cases), `<testsuite name="mine on virtual" tests="2000" failures="500" errors="0" skipped="0"`)
}

func TestReportReplacesOnlyItsOwnDefaultPage(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("runs.jsonl", []byte(`{"format":"`+report.Format+`","outcome":"passed"}`+"\n"), 0o600))
	require.NoError(t, os.WriteFile("report.html", []byte("<p>coverage"), 0o600))
	c := call(t.Context(), "report", "runs.jsonl")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "report.html exists, and this command did not write it: name the page with --out")
	require.Equal(t, exitPassed, call(t.Context(), "report", "runs.jsonl", "--out", "report.html").code)
	require.Equal(t, exitPassed, call(t.Context(), "report", "runs.jsonl").code)
}

func readAllRuns(name string) (runs []report.Run, err error) {
	err = readRuns(name, func(r report.Run) { runs = append(runs, r) })
	return runs, err
}
