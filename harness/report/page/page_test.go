package page_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func render(t *testing.T, runs []report.Run, o page.Options) string {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, page.Write(&b, runs, o))
	return b.String()
}

func TestPageIsDeterministic(t *testing.T) {
	require.Equal(t, render(t, sample.Many(20), page.Options{}), render(t, sample.Many(20), page.Options{}))
}

func TestPageShowsRepeats(t *testing.T) {
	r := sample.HungLeader()
	r.Seed = 4
	r.Runs = 3
	text := render(t, []report.Run{r, sample.Recovers()}, page.Options{})
	require.Contains(t, text, ">seed 4 (3 runs)<")
	require.Contains(t, text, "Seed 4 failed, the last of 3 runs.")
}

func TestPageEscapesRunData(t *testing.T) {
	r := sample.HungLeader()
	markup := `</script><!-- <script>alert(1)</script> <img src=x>`
	r.Scenario, r.Manager, r.Again, r.Schedule = markup, markup, markup, markup
	r.Record.Transcript[0].Text = markup
	r.Record.Clusters[0].Name = markup
	text := render(t, []report.Run{r}, page.Options{Title: markup})
	require.Equal(t, 2, strings.Count(text, "</script>"), "the data and the script")
	require.NotContains(t, text, "<!--")
	head, _, _ := strings.Cut(text, `<script type="application/json"`)
	require.NotContains(t, head, "<img")
}

func TestTruncatedPagePrefersFailures(t *testing.T) {
	testutil.SkipIfShort(t)
	text := render(t, sample.Many(750), page.Options{})
	require.Contains(t, text, "750 runs: 600 passed, 150 failed, 0 not judged; 1 new problem, 0 known.")
	require.Contains(t, text, "This page shows 200 of the 750 runs: every run that failed or was not judged (150), and 50 of the others.")
	require.Equal(t, 150, strings.Count(text, `<td><span class="verdict failed">`))
	require.Equal(t, 50, strings.Count(text, `<td><span class="verdict passed">`))

	text = render(t, sample.Many(1250), page.Options{})
	require.Contains(t, text, "This page shows 200 of the 1250 runs: some of the 250 that failed or were not judged,")
	require.Equal(t, 200, strings.Count(text, `<td><span class="verdict failed">`))
}

func TestTruncatedPagePrefersRunsWithRecords(t *testing.T) {
	bare := slices.Repeat([]report.Run{{Outcome: "passed"}}, page.MaxRuns)
	require.Equal(t, 1, strings.Count(render(t, append(bare, sample.Recovers()), page.Options{}), "<svg"))
}

func TestRunsWithoutARecordHaveARow(t *testing.T) {
	text := render(t, []report.Run{{Scenario: "s", Outcome: "not judged", Cause: "disk full\ngoroutine 1"}}, page.Options{})
	require.Contains(t, text, ">goroutine 1</pre>")
	require.Contains(t, text, "Not judged: disk full.")
	require.NotContains(t, text, "<svg", "nothing happened of which there could be a picture")
	require.Contains(t, render(t, nil, page.Options{}), "No runs.")
}

func TestFiftyRunPageIsSmall(t *testing.T) {
	require.Less(t, len(render(t, sample.Long(50), page.Options{})), 3_000_000)
}

func TestPageReturnsWriterError(t *testing.T) {
	require.ErrorContains(t, page.Write(&testutil.FullDisk{}, sample.Many(1), page.Options{}), "write the page of 1 runs: disk full")
}

func TestTableLeavesOutEmptyColumns(t *testing.T) {
	runs := []report.Run{{Scenario: "a", Manager: "m", Outcome: "passed"}, {Scenario: "b", Outcome: "passed"}}
	text := render(t, runs, page.Options{})
	require.Equal(t, 4, strings.Count(text, `<th scope="col"`), "scenario, verdict, manager and seed")
	require.Equal(t, 2*4, strings.Count(text, "<td"))
	require.Contains(t, text, `colspan="4"`)

	text = render(t, append(runs, sample.HungLeader()), page.Options{})
	require.Contains(t, text, ">Recovery</th>")
	require.Contains(t, text, ">Failed</th>")
}
