package chart

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func soakPicture(t *testing.T, s *soak.Summary) string {
	t.Helper()
	var svg strings.Builder
	require.NoError(t, Soak(&svg, "svg", s))
	return svg.String()
}

func ms(took float64) *float64 { return &took }

func testSummary() *soak.Summary {
	return &soak.Summary{
		Manager: "mine", Engine: "virtual", Schedules: 9, Outcomes: soak.Outcomes{Passed: 6, Failed: 3},
		Recoveries: []soak.FaultRecovery{
			{Fault: "HangDisk", N: 400, P50: ms(1200), P90: ms(2000), P99: ms(2750), Max: ms(3050), Bound: 8950},
			{Fault: "HangDisk, healed", N: 1, P50: ms(0), P90: ms(0), P99: ms(0), Max: ms(0), Bound: 8950},
			{Fault: "Reset", N: 12, Late: 7, P50: nil, Bound: 650},
		},
		Bounds: []soak.BoundUse{
			{Bound: "calm", N: 9, P50: 0.1, Max: 0.3},
			{Bound: "dials", N: 9, P50: 0.4, Max: 0.999, Approached: true},
			{Bound: "start", N: 9, P50: 0.5, Max: 1.32, Approached: true},
		},
		Failures: []soak.Group{
			{Check: "leaks", Count: 1},
			{Check: "freshness", Kind: "Kill", Diagnosis: "stale-watch", Count: 2, Status: soak.Known},
			{Check: "freshness", Kind: "Reset", Count: 1},
		},
		Unexplained: []soak.Unexplained{{Check: "freshness", Count: 5}},
	}
}

func TestSoakChartMatchesSummary(t *testing.T) {
	svg := soakPicture(t, testSummary())
	for _, text := range []string{
		"soak of mine on virtual: 9 schedules in 0.0 virtual hours: 6 passed, 3 failed, 0 not judged; 2 new problems, 1 known",
		"HangDisk", "400 recoveries, median 1.20 s, p99 2.75 s, max 3.05 s, allowance 8.95 s", "HangDisk, healed",
		"1 recovery, median 0.00 s, max 0.00 s, allowance 8.95 s",
		"Reset", "12 recoveries, median late, max late, allowance 0.65 s, 7 late",
		"calm", "9 runs, median 10 %, max 30 %: never approached, it may be too generous", "9 runs, median 40 %, max 99 %",
		"9 runs, median 50 %, max 132 %: broken",
		"freshness", "1, new", "stale-watch", "2, known", "leaks",
	} {
		require.Contains(t, svg, ">"+text+"</text>")
	}
	require.Less(t, height(t, svg, "start"), height(t, svg, "dials"), "the bound that came nearest is first")
	require.Less(t, height(t, svg, "leaks"), height(t, svg, "stale-watch"), "a new problem is before a known one")
	require.Equal(t, svg, soakPicture(t, testSummary()), "the same summary gives the same picture")
}

func TestSoakChartOmitsEmptyPanels(t *testing.T) {
	s := testSummary()
	s.Failures, s.Unexplained = nil, nil
	require.NotContains(t, soakPicture(t, s), "Failed runs")
	s.Recoveries = nil
	require.NotContains(t, soakPicture(t, s), "Recoveries")
	s.Bounds = nil
	require.Contains(t, soakPicture(t, s), "soak of mine on virtual")
}

func TestDurationTicksCoverRange(t *testing.T) {
	for _, c := range []struct{ least, most, first, last float64 }{
		{0.03, 25, 0.02, 50},
		{0.01, 0.01, 0.01, 0.02},
		{1, 1, 1, 2},
		{0.2, 0.5, 0.2, 0.5},
	} {
		ticks := durationTicks(c.least, c.most)
		require.Equal(t, []float64{c.first, c.last}, []float64{ticks[0].Value, ticks[len(ticks)-1].Value}, "%v", c)
	}
}

// height returns the vertical position of a text in an SVG chart. A text that is further down has a larger value.
func height(t *testing.T, svg, text string) float64 {
	t.Helper()
	found := regexp.MustCompile(`y="-([0-9.]+)"[^>]*>` + text + "</text>").FindStringSubmatch(svg)
	require.NotNil(t, found, text)
	at, err := strconv.ParseFloat(found[1], 64)
	require.NoError(t, err)
	return -at
}

func TestChartReturnsWriterError(t *testing.T) {
	require.ErrorContains(t, Soak(&testutil.FullDisk{}, "svg", testSummary()), "disk full")
}
