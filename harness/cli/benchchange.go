package cli

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"golang.org/x/perf/benchmath"

	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// minRunsToCompare is the lowest number of runs with which the U test can find a difference. With three runs on each side, chance alone
// puts all runs of one side before those of the other in one comparison of ten.
const minRunsToCompare = 4

// change returns the cell of the column CHANGE, which says how a series differs from its baseline, or "-" if it has no baseline.
func (s *series) change() string {
	if s.baseline == nil {
		return "-"
	}

	before, after := s.baseline.Summary(), s.Summary()
	difference := significantDifference(before, after)
	switch leftOut := before.Broken + after.Broken; {
	case len(s.Measured) < minRunsToCompare:
		return fmt.Sprintf("? (needs %d runs)", minRunsToCompare)
	case leftOut > 0:
		return fmt.Sprintf("%s (%s left out)", cmp.Or(difference, "?"), format.Plural(leftOut, "run", "runs"))
	}
	return cmp.Or(difference, "~")
}

// significantDifference describes how the recoveries of after differ from those of before. It returns "" if chance could explain the
// difference, or the runs that were left out.
func significantDifference(before, after bench.Summary) string {
	switch certainShift(before, after, neverScore) {
	case -1:
		return "recovers more often"
	case 1:
		return "recovers less often"
	}

	shift := certainShift(before, after, timeScore)
	if shift == 0 {
		return ""
	}
	oldMedian, _ := before.Took.Quantile(0.5)
	newMedian, _ := after.Took.Quantile(0.5)
	hasMedians := max(oldMedian, newMedian) != bench.Never
	delta := (newMedian - oldMedian).Round(time.Millisecond)
	// A gain must not hide runs that stopped recovering, even if they are too few to be significant.
	caveat := ""
	if after.Never > before.Never {
		caveat = fmt.Sprintf(" (NEVER %d to %d)", before.Never, after.Never)
	}
	switch {
	case shift < 0 && hasMedians && delta < 0:
		return "-" + record.Stamp(-delta) + caveat
	case shift < 0:
		return "faster" + caveat
	case hasMedians && delta > 0:
		return "+" + record.Stamp(delta)
	}
	return "slower"
}

// timeScore scores a run by its recovery time. It rounds the time as the baseline's JSON has done, or else two versions that always take
// 1.0000003 s would differ in every run.
func timeScore(took time.Duration) float64 { return format.Ms(took) }

// neverScore scores a run only by whether it recovered.
func neverScore(took time.Duration) float64 {
	if took == bench.Never {
		return 1
	}
	return 0
}

// certainShift returns the [rankShift] of the runs' scores if it is the same whatever the runs that were left out had measured, and
// otherwise 0. If those runs were just ignored, a version that crashes in its slow runs would seem faster.
//
// Filling in those runs also gives both samples the same size. For samples of different sizes that have ties, benchmath can return too
// low a p, such as 0.02 in place of 0.14.
func certainShift(before, after bench.Summary, score func(time.Duration) float64) int {
	sample := func(sum bench.Summary, assumed time.Duration) *benchmath.Sample {
		took := slices.Concat(sum.Took, slices.Repeat(bench.Durations{assumed}, sum.Broken))
		return benchmath.NewSample(mapSlice(took, score), &benchmath.DefaultThresholds)
	}
	best := rankShift(sample(before, bench.Never), sample(after, 0))
	worst := rankShift(sample(before, 0), sample(after, bench.Never))
	if best != worst {
		return 0
	}
	return best
}

// rankShift returns 1 if the values of after are significantly higher than those of before, -1 if they are significantly lower, and
// otherwise 0.
func rankShift(before, after *benchmath.Sample) int {
	test := benchmath.AssumeNothing.Compare(before, after)
	if test.P >= test.Alpha {
		return 0
	}
	// The test gives no direction, and the medians may be equal. So count the pairs of values in which each sample has the higher one.
	return cmp.Compare(pairsAbove(after.Values, before.Values), pairsAbove(before.Values, after.Values))
}

// pairsAbove returns the number of pairs in which a value of a is higher than a value of b, which must be sorted.
func pairsAbove(a, b []float64) (pairs int) {
	for _, value := range a {
		lower, _ := slices.BinarySearch(b, value)
		pairs += lower
	}
	return pairs
}
