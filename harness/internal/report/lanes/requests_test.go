package lanes_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

// requestLine returns the transcript's line for count requests of the first manager to alpha.
func requestLine(outcome report.RequestOutcome, count int, at, last, end float64) report.Entry {
	return report.Entry{
		At: at, Cluster: "alpha", Text: "→ Range " + markup,
		Requests: report.Requests{Manager: 1, Outcome: outcome, Count: count, Last: last, End: end},
	}
}

func runWithRequests(lines ...report.Entry) report.Run {
	return runOf(record.Passed, report.Record{Transcript: lines})
}

func TestRequestsAreDrawnAndDescribed(t *testing.T) {
	run := runWithRequests(
		requestLine(report.RequestsNormal, 5, 1000, 5000, 5000),
		requestLine(report.RequestsFailed, 1, 6000, 6000, 13_000),
		requestLine(report.RequestsWaited, 1, 14_000, 14_000, 20_000),
	)
	picture := render(t, run, lanes.Options{})
	requireWellFormed(t, picture)
	require.NotContains(t, picture, markup)
	require.Contains(t, tips(picture), "→ Range &lt;script&gt;&#34;&amp;")
	require.Regexp(t, `<path class="request normal series" d="M1000 \d+H5000"`, picture)
	require.Regexp(t, `<rect class="request failed" x="6000" y="\d+" width="7000"`, picture)
	require.Contains(t, picture, ">failed after 7s<")
	require.Contains(t, picture, ">waited 6s<")
	require.Contains(t, lanes.Words(run), "alpha: of 7 requests, 1 failed and 1 more waited.")
	require.Contains(t, lanes.Legend(run), lanes.Key{Class: "waited", Words: "a request waits"})

	alone := render(t, run, lanes.Options{Standalone: true})
	require.Contains(t, alone, ">a request fails<")
	require.Contains(t, alone, ".tip-area{fill:transparent", "it would cover the lane in black")
}

func TestSeriesHasABarOnlyForItsLastRequest(t *testing.T) {
	picture := render(t, runWithRequests(requestLine(report.RequestsFailed, 30, 1000, 30_000, 30_200)), lanes.Options{})
	require.Regexp(t, `<path class="request failed series" d="M1000 \d+H30000"`, picture)
	require.Regexp(t, `<rect class="request failed" x="30000" y="\d+" width="200"`, picture)
	require.Equal(t, 1, strings.Count(picture, `<rect class="request`))
}

func TestOverlappingSeriesShareOneDottedLine(t *testing.T) {
	run := runWithRequests(requestLine(report.RequestsNormal, 5, 1000, 5000, 5000), requestLine(report.RequestsNormal, 5, 2000, 6000, 6000))
	picture := render(t, run, lanes.Options{})
	require.Regexp(t, `<path class="request normal series" d="M1000 \d+H6000"`, picture)
	require.Equal(t, 1, strings.Count(picture, ` series"`))
}

func TestFloodIsCondensedAndFullHistoryIsShown(t *testing.T) {
	var lines []report.Entry
	for i := range 2000 {
		at := float64(10 * i)
		lines = append(lines, requestLine(report.RequestsFailed, 1, at, at, at+5))
	}
	run := runWithRequests(append(lines, requestLine(report.RequestsUnrecorded, 0, 20_000, 0, 0))...)

	picture := render(t, run, lanes.Options{})
	require.Less(t, len(picture), 40_000)
	require.Contains(t, tips(picture), "21 requests, which the transcript lists")
	require.Regexp(t, `<rect class="unrecorded" x="20000" y="\d+" width="20000"`, picture)
	require.Contains(t, lanes.Words(run),
		"alpha: of 2000 requests, 2000 failed and 0 more waited; requests were not recorded from 20.00s to 40.00s.")
}

func TestEachManagerAndClusterHasItsOwnRequests(t *testing.T) {
	ofOther, toBeta := requestLine(report.RequestsFailed, 2, 1, 2, 3), requestLine(report.RequestsWaited, 3, 1, 2, 900)
	ofOther.Requests.Manager, toBeta.Cluster = 2, "beta"
	run := runWithRequests(requestLine(report.RequestsNormal, 1, 1, 1, 1), ofOther, toBeta)
	run.Record.Others = []report.Other{{Number: 2}}
	run.Record.Clusters = append(run.Record.Clusters, report.Cluster{Name: "beta"})

	require.Equal(t, 3, strings.Count(render(t, run, lanes.Options{}), ">requests<"))
	require.Subset(t, lanes.Words(run), []string{
		"alpha, manager 1: of 1 request, 0 failed and 0 more waited.",
		"alpha, manager 2: of 2 requests, 2 failed and 0 more waited.",
		"beta, manager 1: of 3 requests, 0 failed and 3 more waited.",
	})
}

// The file has an abridged run in the form that releases without a history of requests have saved.
func TestOldRunOpensWithoutRequests(t *testing.T) {
	file, err := os.Open("testdata/without-requests.jsonl")
	require.NoError(t, err)
	defer file.Close()
	runs, err := report.Read(file)
	require.NoError(t, err)

	picture := render(t, runs[0], lanes.Options{Standalone: true})
	requireWellFormed(t, picture)
	require.NotContains(t, picture, "request")
	require.NotContains(t, strings.Join(lanes.Words(runs[0]), "\n"), "request")
	for _, key := range lanes.Legend(runs[0]) {
		require.NotContains(t, key.Words, "request")
	}
	for _, text := range []string{">hung, still believes it leads<", ">on m2<", ">✗ freshness 14.90s<"} {
		require.Contains(t, picture, text)
	}
	require.Equal(t, "watch opened on /services/", runs[0].Record.Transcript[0].Text)
}
