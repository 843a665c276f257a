package chart

import (
	"fmt"
	"image/color"
	"io"
	"slices"
	"time"

	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg/draw"

	"github.com/stormwatch/stormwatch/harness/bench"
)

// palette holds a colour and a shape for each manager in a sweep.
var palette = []style{
	{shade: blue, shape: draw.CircleGlyph{}},
	{shade: color.RGBA{0xe6, 0x9f, 0x00, 0xff}, shape: draw.BoxGlyph{}},
	{shade: color.RGBA{0x00, 0x9e, 0x73, 0xff}, shape: draw.PyramidGlyph{}},
	{shade: color.RGBA{0xcc, 0x79, 0xa7, 0xff}, shape: draw.RingGlyph{}},
	{shade: black, shape: draw.SquareGlyph{}},
	{shade: color.RGBA{0x56, 0xb4, 0xe9, 0xff}, shape: draw.TriangleGlyph{}},
	{shade: vermilion, shape: draw.CrossGlyph{}},
}

// Sweep draws the results of bench --sweep, in one of the [Formats]. The picture has a panel for each case, which plots each manager's
// median, p99 and failover bound against the swept interval. The panels share one vertical axis, and a quantile that falls on a run that
// never recovered is drawn at its top edge. If any series has fewer than 100 runs, the maximum replaces the p99. Every series must have a
// Set.
func Sweep(to io.Writer, format string, list []*bench.Series) error {
	var panels []panel
	var managers []string
	titles, groups := groupSeries(list)
	slow := tailOf(list)
	for _, title := range titles {
		group := slices.SortedStableFunc(slices.Values(groups[title]),
			func(a, b *bench.Series) int { return int(a.Set.Value - b.Set.Value) })
		p := panel{title: title, x: group[0].Set.Name + " in seconds", y: "seconds until fresh"}
		for _, s := range group {
			if !slices.Contains(managers, s.Manager) {
				managers = append(managers, s.Manager)
			}
		}
		for i, manager := range managers {
			median, slowest, bound := palette[i%len(palette)], palette[i%len(palette)], palette[i%len(palette)]
			median.line, slowest.line, bound.line, bound.shape = solid, dashed, dotted, nil
			lines := []series{
				{name: manager + ", median", style: median},
				{name: manager + ", " + slow.name, style: slowest},
				{name: manager + ", failover bound", style: bound},
			}
			for _, s := range group {
				if s.Manager != manager {
					continue
				}
				sum := s.Summary()
				half, _ := sum.Took.Quantile(0.5)
				most, _ := sum.Took.Quantile(slow.share)
				for j, took := range []time.Duration{half, most, sum.Bound} {
					point := plotter.XY{X: s.Set.Value.Seconds(), Y: took.Seconds()}
					if took == bench.Never {
						point.Y = offScale
					}
					lines[j].points = append(lines[j].points, point)
				}
			}
			p.series = append(p.series, lines...)
		}
		panels = append(panels, p)
	}

	_, seconds := coordinates(panels...)
	axis := newDurationAxis(seconds, "never")
	for i := range panels {
		panels[i].yAxis = axis
	}

	p := picture{heading: recoveriesHeading, panels: panels}
	if err := p.write(to, format); err != nil {
		return fmt.Errorf("draw a sweep: %w", err)
	}
	return nil
}
