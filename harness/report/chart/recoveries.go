package chart

import (
	"fmt"
	"io"
	"math"
	"time"

	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg/draw"

	"github.com/stormwatch/stormwatch/harness/bench"
)

// groupSeries groups the series by case and engine, in order. Series without measurements are left out.
func groupSeries(list []*bench.Series) (titles []string, groups map[string][]*bench.Series) {
	groups = map[string][]*bench.Series{}
	for _, s := range list {
		if len(s.Summary().Took) == 0 {
			continue
		}
		title := s.Case.Name
		if s.Case.Fault != s.Case.Name {
			title += ": " + s.Case.Fault
		}
		title += ", " + s.Engine
		if groups[title] == nil {
			titles = append(titles, title)
		}
		groups[title] = append(groups[title], s)
	}
	return titles, groups
}

// Recoveries writes a picture of the recoveries of some series in one of the [Formats]: a panel for each case and engine, with a row for
// each manager that has every recovery, their median and p99, and what the fault allows. Series without measurements are left out.
func Recoveries(to io.Writer, format string, list []*bench.Series) error {
	var panels []panel
	titles, groups := groupSeries(list)
	for _, title := range titles {
		p := panel{title: title, x: "seconds until fresh", seconds: true}
		var each, median, p99, bound plotter.XYs
		for i, s := range groups[title] {
			sum, y := s.Summary(), float64(i)
			for j, took := range sum.Took[:len(sum.Took)-sum.Never] {
				_, part := math.Modf(float64(j) * math.Phi) // spreads the points over the height of the row
				each = append(each, plotter.XY{X: took.Seconds(), Y: y + 0.7*(part-0.5)})
			}
			half, _ := sum.Took.Quantile(0.5)
			most, _ := sum.Took.Quantile(0.99)
			median, p99, bound = addPoint(median, half, y), addPoint(p99, most, y), addPoint(bound, sum.Bound, y)
			p.rows = append(p.rows, row{s.Manager, describeRecoveries(sum)})
		}
		p.series = []series{
			{"a recovery", style{shade: lightBlue, shape: draw.CircleGlyph{}}, each},
			{"median", medianStyle, median},
			{"p99", p99Style, p99},
			{"bound: what the fault allows", boundStyle, bound},
		}
		panels = append(panels, p)
	}
	if err := paint(to, format, "How long recoveries took", panels); err != nil {
		return fmt.Errorf("draw recoveries: %w", err)
	}
	return nil
}

// describeRecoveries returns the text of a row. If most runs have not recovered, it has their staleness instead of quantiles.
func describeRecoveries(sum bench.Summary) string {
	tail := fmt.Sprintf("bound %s, %d of %d still stale", inSeconds(sum.Bound), sum.Never, len(sum.Took))
	half, _ := sum.Took.Quantile(0.5)
	if half == bench.Never {
		worst, _ := sum.MeasuredStale.Quantile(1)
		return fmt.Sprintf("stale %.0f%% of the time, by up to %s, %s", 100*sum.StaleShare, inSeconds(worst), tail)
	}

	most, _ := sum.Took.Quantile(0.99)
	return fmt.Sprintf("median %s, p99 %s, %s", inSeconds(half), inSeconds(most), tail)
}

// addPoint adds a point for a length of time, unless it never ended.
func addPoint(points plotter.XYs, took time.Duration, y float64) plotter.XYs {
	if took == bench.Never {
		return points
	}
	return append(points, plotter.XY{X: took.Seconds(), Y: y})
}

// inSeconds writes how long something took.
func inSeconds(took time.Duration) string {
	if took == bench.Never {
		return "still stale"
	}
	return fmt.Sprintf("%.3f s", took.Seconds())
}
