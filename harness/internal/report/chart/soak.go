package chart

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"

	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg/draw"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/internal/format"
)

// maxStyle is the style of the points that mark a maximum.
var maxStyle = style{shade: blue, shape: draw.PyramidGlyph{}}

// Soak draws the summary of a soak, in one of the [Formats]. The picture has up to three panels: the failed runs by problem, the recovery
// times for each fault beside its largest failover bound, and how close the runs came to each bound. A panel without rows is left out.
func Soak(to io.Writer, fileFormat string, s *soak.Summary) error {
	panels := slices.DeleteFunc([]panel{failuresPanel(s), recoveriesPanel(s.Recoveries), boundsPanel(s.Bounds)},
		func(p panel) bool { return len(p.rows) == 0 })
	p := picture{heading: s.Head(), panels: panels}
	if err := p.write(to, fileFormat); err != nil {
		return fmt.Errorf("draw a soak: %w", err)
	}
	return nil
}

// recoveriesPanel returns the panel of recovery times, with separate rows for the start and the end of each fault. A quantile that falls on
// a late recovery is drawn at the right edge.
func recoveriesPanel(list []soak.FaultRecovery) panel {
	p := panel{title: "Recoveries", x: "seconds until fresh", series: []series{
		{name: "median", style: medianStyle},
		{name: "p99", style: p99Style},
		{name: "maximum", style: maxStyle},
		{name: "the largest allowance", style: boundStyle},
	}}
	for i, r := range list {
		figures := format.Plural(r.N, "recovery", "recoveries")
		for j, ms := range []*float64{r.P50, r.P99, r.Max, &r.Bound} {
			if p.series[j].name == "p99" && r.N < rank.MinP99Samples {
				continue
			}

			point := plotter.XY{X: offScale, Y: float64(i)}
			took := "late"
			if ms != nil {
				point.X = *ms / 1000
				took = fmt.Sprintf("%.2f s", point.X)
			}
			p.series[j].points = append(p.series[j].points, point)
			figures += ", " + []string{"median", "p99", "max", "allowance"}[j] + " " + took
		}
		if r.Late > 0 {
			figures += fmt.Sprintf(", %d late", r.Late)
		}
		p.rows = append(p.rows, row{r.Fault, figures})
	}

	p.series = slices.DeleteFunc(p.series, func(s series) bool { return len(s.points) == 0 })
	seconds, _ := coordinates(p)
	p.xAxis = newDurationAxis(seconds, "late")
	return p
}

// boundsPanel returns the panel that shows how much of each bound the runs used, with the most closely approached bound first.
func boundsPanel(list []soak.BoundUse) panel {
	var median, most plotter.XYs
	p := panel{title: "How close runs came to each bound", x: "% of the bound"}
	for i, b := range slices.SortedStableFunc(slices.Values(list), func(a, b soak.BoundUse) int { return cmp.Compare(b.Max, a.Max) }) {
		median, most = append(median, plotter.XY{X: 100 * b.P50, Y: float64(i)}), append(most, plotter.XY{X: 100 * b.Max, Y: float64(i)})
		figures := fmt.Sprintf("%s, median %s, max %s", format.Plural(b.N, "run", "runs"), inPercent(b.P50), inPercent(b.Max))
		switch {
		case !b.Approached:
			figures += ": never approached, it may be too generous"
		case b.Max > 1:
			figures += ": broken"
		}
		p.rows = append(p.rows, row{format.BoundName(b.Bound), figures})
	}
	p.series = []series{{"median", medianStyle, median}, {"maximum", maxStyle, most}}
	return p
}

// failuresPanel returns the panel that counts the failed runs of each problem, with the new problems first.
func failuresPanel(s *soak.Summary) panel {
	p := panel{title: "Failed runs, by problem", x: "runs"}
	var counts plotter.XYs
	for i, one := range problems.All(s.Results()) {
		runs := problems.NumRuns(one)
		p.rows = append(p.rows, row{rank.FullName(one.Verdict), fmt.Sprintf("%d, %s", runs, rank.Status(one.Verdict))})
		counts = append(counts, plotter.XY{X: float64(runs), Y: float64(i)})
	}
	p.series = []series{{"runs that failed", failedStyle, counts}}
	return p
}

// inPercent formats a fraction as a percentage. It rounds down, so that 100 % appears only if the bound was really reached.
func inPercent(share float64) string { return fmt.Sprintf("%.0f %%", math.Floor(share*100)) }
