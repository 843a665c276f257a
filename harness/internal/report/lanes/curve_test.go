package lanes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSimplifyCurveDropsCollinearPoints(t *testing.T) {
	dots := []dot{{0, 0}, {10, 0}, {20, 0}, {30, 10}, {40, 20}, {40, 0}, {50, 0}}
	require.Equal(t, []dot{{0, 0}, {20, 0}, {40, 20}, {40, 0}, {50, 0}}, simplifyCurve(dots))
}

func TestSimplifyCurveKeepsVerticalEndpoints(t *testing.T) {
	require.Equal(t, []dot{{0, 0}, {10, 10}, {10, 0}, {20, 0}}, simplifyCurve([]dot{{0, 0}, {10, 10}, {10, 5}, {10, 0}, {20, 0}}))
	require.Contains(t, simplifyCurve([]dot{{0, 0}, {10, 0}, {10, 5}, {10, 0}, {20, 0}}), dot{10, 5}, "the curve turns there")
}

func TestCurveScalesToVisibleRange(t *testing.T) {
	m := managerLanes{
		curve: []dot{{0, 0}, {5000, 0}, {1_085_000, 1_080_000}, {1_085_000, 0}},
		limits: []limit{
			{span: span{0, 5000}, max: 150},
			{span: span{5000, 20_000}, any: true},
			{span: span{2_000_000, 3_000_000}, max: 9_000_000},
		},
	}
	require.InDelta(t, 50_000, m.top(span{0, 55_000}), 1)
	require.InDelta(t, 1_080_000, m.top(span{0, 1_100_000}), 1)
	require.InDelta(t, 1000, m.top(span{0, 5000}), 1, "a second at least")
}

func TestStuckSpansIgnoreShortGaps(t *testing.T) {
	curve := []dot{{0, 0}, {1000, 0}, {9000, 8000}, {9000, 0}, {20_000, 0}}
	require.Equal(t, []span{{1000, 9000}}, stuckSpans([]float64{500, 1000, 9000, 9000, 9500}, curve))
	require.Equal(t, []span{{1000, 9000}}, stuckSpans([]float64{500, 1000}, curve[:3]), "until the end")
}

func TestStrokesMergeWithinMillisecond(t *testing.T) {
	require.Equal(t, "M1 10v4m2-4v4", strokes([]float64{1, 1.2, 3}, 10, 4))
}

func TestTickLabelPrecision(t *testing.T) {
	for _, c := range []struct {
		at, step float64
		label    string
	}{
		{1500, 500, "1.5s"},
		{1520, 20, "1.52s"},
		{1521, 1, "1.521s"},
		{4000, 2000, "4s"},
		{75_000, 15_000, "1:15"},
		{120_000, 60_000, "2m"},
		{5_400_000, 1_800_000, "1h30m"},
	} {
		require.Equal(t, c.label, tickLabel(c.at, c.step))
	}
}

func TestOverlappingWatchesGetSeparateLanes(t *testing.T) {
	var cl managerLanes
	for _, s := range []span{{0, 10}, {5, 20}, {10, 30}} {
		cl.placeWatch("/k/", watchSpan{span: s, member: "m1"})
	}
	require.Len(t, cl.watches, 2)
	require.Len(t, cl.watches[0].watches, 2)
}
