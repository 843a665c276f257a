package cli

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bench"
)

// These values stand for runs without a recovery time in the arguments of seriesOfSeconds.
const (
	neverRun   = -1.0
	crashedRun = -2.0
)

func seriesOfSeconds(seconds []float64) *series {
	s := new(series)
	for _, took := range seconds {
		m := bench.Measurement{Took: time.Duration(took * float64(time.Second))}
		if took == crashedRun {
			m = bench.Measurement{Failure: "nothing was measured; no crash: panic"}
		}
		s.Measured = append(s.Measured, m)
	}
	return s
}

// changeBetween returns the column CHANGE for two lists of recovery times. The baseline passes through JSON, as it does in the command.
func changeBetween(t *testing.T, before, after []float64) string {
	t.Helper()
	saved, err := json.Marshal(&seriesOfSeconds(before).Series)
	require.NoError(t, err)
	s := seriesOfSeconds(after)
	s.baseline = new(series)
	require.NoError(t, json.Unmarshal(saved, &s.baseline.Series))
	return s.change()
}

func TestChangeShowsOnlySignificantDifferences(t *testing.T) {
	times := func(n int, seconds ...float64) []float64 { return slices.Repeat(seconds, n) }
	type runs = []float64

	for name, c := range map[string]struct {
		before, after  runs
		want, reversed string
	}{
		"jitter":              {runs{8, 12, 19, 31, 50}, runs{9, 15, 28, 33, 41}, "~", "~"},
		"equal":               {times(10, 1.5), times(10, 1.5), "~", "~"},
		"equal in many runs":  {times(100, 1.5), times(100, 1.5), "~", "~"},
		"finer than the JSON": {times(10, 1.0000003), times(10, 1.0000003), "~", "~"},
		"always never":        {times(10, neverRun), times(10, neverRun), "~", "~"},
		"never by chance":     {append(times(4, 170), times(6, neverRun)...), append(times(6, 170), times(4, neverRun)...), "~", "~"},
		"4 of 10 never":       {times(10, 1), append(times(6, 1), times(4, neverRun)...), "~", "~"},

		"a gain in 4 runs":    {runs{5, 6, 7, 8}, runs{1, 2, 3, 4}, "-4.000s", "+4.000s"},
		"a millisecond":       {times(10, 1.001), times(10, 1), "-0.001s", "+0.001s"},
		"under a millisecond": {times(10, 1.0001), times(10, 1), "faster", "slower"},
		"only the slow runs":  {times(20, 0, 0, 9), times(60, 0), "faster", "slower"},
		"against the median":  {times(20, 1, 1, 1, 9, 9, 9), times(20, 0, 0, 2, 2, 2, 2), "faster", "slower"},
		"a median of never": {
			append(times(8, 90), times(12, neverRun)...), append(times(12, 1), times(8, neverRun)...), "faster", "slower",
		},

		"a cure":        {times(4, neverRun), runs{1, 2, 3, 4}, "recovers more often", "recovers less often"},
		"5 of 10 never": {times(5, 1, neverRun), times(10, 1), "recovers more often", "recovers less often"},
		"faster but stuck": {
			times(100, 9), append(times(90, 1), times(10, neverRun)...), "recovers less often", "recovers more often",
		},

		"faster but sometimes stuck": {
			times(20, 9), append(times(16, 1), times(4, neverRun)...), "-8.000s (NEVER 0 to 4)", "+8.000s",
		},
		"faster, stuck and crashed": {
			times(20, 9), append(times(18, 1), neverRun, crashedRun), "-8.000s (NEVER 0 to 1) (1 run left out)", "+8.000s (1 run left out)",
		},

		"3 runs with a crash": {times(3, 9), runs{1, 1, crashedRun}, "? (needs 4 runs)", "? (needs 4 runs)"},
		"1 run that crashes":  {runs{crashedRun}, runs{crashedRun}, "? (needs 4 runs)", "? (needs 4 runs)"},
		"3 runs":              {times(3, neverRun), runs{1, 2, 3}, "? (needs 4 runs)", "? (needs 4 runs)"},
		"3 equal runs":        {times(3, 1), times(3, 1), "? (needs 4 runs)", "? (needs 4 runs)"},

		"equal but for a crash": {times(10, 1), append(times(9, 1), crashedRun), "? (1 run left out)", "? (1 run left out)"},
		"slow runs crash":       {times(10, 1, 9), times(10, 1, crashedRun), "? (10 runs left out)", "? (10 runs left out)"},
		"all runs crash":        {times(10, 1), times(10, crashedRun), "? (10 runs left out)", "? (10 runs left out)"},
		"both always crash":     {times(10, crashedRun), times(10, crashedRun), "? (20 runs left out)", "? (20 runs left out)"},
		"a gain despite a crash": {
			times(10, 9), append(times(9, 1), crashedRun), "-8.000s (1 run left out)", "+8.000s (1 run left out)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, changeBetween(t, c.before, c.after))
			require.Equal(t, c.reversed, changeBetween(t, c.after, c.before))
		})
	}
}
