package chart

import (
	"fmt"
	"io"
	"math"
	"time"

	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg/draw"

	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
)

const recoveriesHeading = "Seconds until the client's view was fresh again"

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

// tail is the quantile that a picture uses to show the slowest recoveries, such as the p99.
type tail struct {
	name  string
	share float64
}

// tailOf returns the p99 if every series with measurements has enough runs for a 99th percentile. Otherwise it returns the maximum.
func tailOf(list []*bench.Series) tail {
	for _, s := range list {
		runs := len(s.Summary().Took)
		if 0 < runs && runs < rank.MinP99Samples {
			return tail{"max", 1}
		}
	}
	return tail{"p99", 0.99}
}

// Recoveries draws the recovery times that bench measured, in one of the [Formats]. The picture has a panel for each case and engine, and
// in it a row for each manager. A row shows every recovery, the median, the p99 and the failover bound. If any series has fewer than 100
// runs, the maximum replaces the p99. The panels share one axis, with the runs that never recovered at its right edge. Series without
// measurements are left out.
func Recoveries(to io.Writer, format string, list []*bench.Series) error {
	var panels []panel
	titles, groups := groupSeries(list)
	slow := tailOf(list)
	for _, title := range titles {
		panels = append(panels, casePanel(title, groups[title], slow))
	}

	seconds, _ := coordinates(panels...)
	axis := newDurationAxis(seconds, "never")
	for i := range panels {
		panels[i].xAxis = axis
	}

	p := picture{heading: recoveriesHeading, panels: panels}
	if err := p.write(to, format); err != nil {
		return fmt.Errorf("draw recoveries: %w", err)
	}
	return nil
}

// casePanel returns the panel for one case and engine, with a row for each series.
func casePanel(title string, list []*bench.Series, slow tail) panel {
	p := panel{title: title}
	var each, median, slowest, bound, never plotter.XYs
	for i, s := range list {
		sum := s.Summary()
		y := float64(i)
		figures := describeRecoveries(sum, slow)
		if sum.Broken > 0 {
			figures += fmt.Sprintf(", %d left out", sum.Broken)
		}
		p.rows = append(p.rows, row{s.Manager, figures})

		for j, took := range sum.Took[:len(sum.Took)-sum.Never] {
			_, part := math.Modf(float64(j) * math.Phi) // spreads the points over the height of the row
			each = addPoint(each, took, y+0.4*(part-0.5))
		}
		if sum.Never > 0 {
			never = append(never, plotter.XY{X: offScale, Y: y})
		}

		half, _ := sum.Took.Quantile(0.5)
		most, _ := sum.Took.Quantile(slow.share)
		median = addPoint(median, half, y)
		slowest = addPoint(slowest, most, y)
		bound = addPoint(bound, sum.Bound, y)
	}

	p.series = []series{
		{"a recovery", style{shade: lightBlue, shape: draw.CircleGlyph{}}, each},
		{"median", medianStyle, median},
		{slow.name, p99Style, slowest},
		{"failover bound", boundStyle, bound},
		{"never: still stale or stalling at the end", failedStyle, never},
	}
	return p
}

// describeRecoveries returns the figures that are printed beside a row. If most runs never recovered, it gives their staleness in place of
// the quantiles.
func describeRecoveries(sum bench.Summary, slow tail) string {
	never := fmt.Sprintf("never in %d of %d runs", sum.Never, len(sum.Took))
	half, _ := sum.Took.Quantile(0.5)
	most, _ := sum.Took.Quantile(slow.share)
	worst, _ := sum.MeasuredStale.Quantile(1)

	switch {
	case half == bench.Never && worst == bench.Never: // an old baseline has not recorded the staleness
		return never
	case half == bench.Never && sum.StaleShare < 0:
		return fmt.Sprintf("%s, stale up to %s", never, inSeconds(worst))
	case half == bench.Never:
		return fmt.Sprintf("%s, stale %.0f%% of the time, up to %s", never, 100*sum.StaleShare, inSeconds(worst))
	case sum.Never > 0:
		return fmt.Sprintf("%s, median %s, bound %.2f s", never, inSeconds(half), sum.Bound.Seconds())
	}
	return fmt.Sprintf("median %s, %s %s, bound %.2f s", inSeconds(half), slow.name, inSeconds(most), sum.Bound.Seconds())
}

// addPoint appends a point for the duration took in row y. It appends nothing if took is bench.Never.
func addPoint(points plotter.XYs, took time.Duration, y float64) plotter.XYs {
	if took == bench.Never {
		return points
	}
	return append(points, plotter.XY{X: took.Seconds(), Y: y})
}

// inSeconds prints a duration with about three digits.
func inSeconds(took time.Duration) string {
	switch {
	case took < 10*time.Second:
		return fmt.Sprintf("%.2f s", took.Seconds())
	case took < 100*time.Second:
		return fmt.Sprintf("%.1f s", took.Round(100*time.Millisecond).Seconds())
	}
	return fmt.Sprintf("%.0f s", took.Seconds())
}
