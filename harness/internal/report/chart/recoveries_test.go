package chart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bench"
)

// testSeries returns the measurements of two managers at two election timeouts, followed by a series without measurements. The manager
// "naive" never recovers in every fourth run.
func testSeries() (list []*bench.Series) {
	for _, election := range []time.Duration{2 * time.Second, time.Second} {
		for _, manager := range []string{"reference", "naive"} {
			s := &bench.Series{
				Case: bench.Case{Name: "hung-leader-disk", Fault: "HangDisk(alpha/leader)"}, Engine: "virtual",
				Manager: manager,
			}
			s.Set = &bench.Setting{Name: "election", Value: election}
			for i := range 100 {
				took := election + time.Duration(i*i)*time.Millisecond/10
				if manager == "naive" && i%4 == 0 {
					took = -1
				}
				s.Measured = append(s.Measured, bench.Measurement{Took: took, Bound: 13 * time.Second})
			}
			list = append(list, s)
		}
	}
	return append(list, &bench.Series{Manager: "not measured"})
}

func TestRecoveriesChartHasRowPerManager(t *testing.T) {
	var svg strings.Builder
	require.NoError(t, Recoveries(&svg, "svg", testSeries()[2:]))
	for _, text := range []string{
		"hung-leader-disk: HangDisk(alpha/leader), virtual", "reference",
		"median 1.24 s, p99 1.96 s, bound 13.00 s",
		"naive", "never in 25 of 100 runs, median 1.44 s, bound 13.00 s", "failover bound",
	} {
		require.Contains(t, svg.String(), ">"+text+"</text>")
	}
	require.NotContains(t, svg.String(), "not measured")
}

func TestChartsShowMaximumBelowAHundredRuns(t *testing.T) {
	list := testSeries()[2:4]
	list[1].Measured = list[1].Measured[:99]

	var svg strings.Builder
	require.NoError(t, Recoveries(&svg, "svg", list))
	require.NoError(t, Sweep(&svg, "svg", list))
	for _, text := range []string{"max", "median 1.24 s, max 1.98 s, bound 13.00 s", "reference, max"} {
		require.Contains(t, svg.String(), ">"+text+"</text>")
	}
	require.NotContains(t, svg.String(), "p99")
}

func TestRowWithoutRecoveryShowsStaleness(t *testing.T) {
	s := &bench.Series{Manager: "guarded", Measured: []bench.Measurement{
		{Took: -1, Bound: 13 * time.Second, Stale: 10 * time.Second, Length: 3 * time.Minute, Stalled: time.Minute},
	}}
	var svg strings.Builder
	require.NoError(t, Recoveries(&svg, "svg", []*bench.Series{s}))
	require.Contains(t, svg.String(), ">never in 1 of 1 runs, stale 33% of the time, up to 10.0 s</text>")
}

func TestRowCountsRunsThatWereLeftOut(t *testing.T) {
	s := &bench.Series{Measured: []bench.Measurement{{Took: time.Second, Bound: 13 * time.Second}, {Failure: "panic"}}}
	var svg strings.Builder
	require.NoError(t, Recoveries(&svg, "svg", []*bench.Series{s}))
	require.Contains(t, svg.String(), ">median 1.00 s, max 1.00 s, bound 13.00 s, 1 left out</text>")
}

func TestRowOmitsUnknownStaleness(t *testing.T) {
	s := &bench.Series{Measured: []bench.Measurement{{Took: -1, Stale: bench.Never}}}
	require.Equal(t, "never in 1 of 1 runs", describeRecoveries(s.Summary(), tail{}))
}

func TestLongOutageRowOmitsStaleShare(t *testing.T) {
	s := &bench.Series{Case: bench.Case{Name: "long-outage", Fault: "Reset(alpha/leader)"}, Measured: []bench.Measurement{
		{Took: -1, Bound: 13 * time.Second, Stale: 10 * time.Second, Length: 3 * time.Minute, Stalled: time.Minute},
	}}
	require.Equal(t, "never in 1 of 1 runs, stale up to 10.0 s", describeRecoveries(s.Summary(), tail{}))
}

func TestSweepChartNamesItsSeries(t *testing.T) {
	var svg strings.Builder
	require.NoError(t, Sweep(&svg, "svg", testSeries()[:4]))
	for _, text := range []string{
		"election in seconds", "reference, median", "reference, p99", "reference, failover bound", "naive, median",
	} {
		require.Contains(t, svg.String(), ">"+text+"</text>")
	}
}

// To look at the charts that this test draws, set STORMWATCH_PICTURES to a directory. The test then saves the charts there.
func TestChartsSupportAllFormats(t *testing.T) {
	for _, format := range Formats() {
		for name, draw := range map[string]func(*strings.Builder) error{
			"recoveries": func(to *strings.Builder) error { return Recoveries(to, format, testSeries()[2:]) },
			"sweep":      func(to *strings.Builder) error { return Sweep(to, format, testSeries()[:4]) },
			"soak":       func(to *strings.Builder) error { return Soak(to, format, testSummary()) },
		} {
			var picture strings.Builder
			require.NoError(t, draw(&picture))
			require.Contains(t, picture.String()[:60], map[string]string{"svg": "<?xml", "png": "PNG", "pdf": "%PDF"}[format])
			if dir := os.Getenv("STORMWATCH_PICTURES"); dir != "" {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name+"."+format), []byte(picture.String()), 0o600))
			}
		}
	}
}
