package chart

import (
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// indent is how far the names of rows are indented from the title of their panel.
const indent = 2 * gap

// panel is a part of a picture: points and lines over a horizontal axis. If it has rows, a point's Y is the number of its row.
type panel struct {
	title, x, y  string
	rows         []row
	series       []series
	xAxis, yAxis *durationAxis // nil for a linear axis from zero
}

// row holds the two texts beside a row of a panel: a name on the left, and figures on the right.
type row struct{ name, figures string }

// series is a set of points that share a style and an entry in the legend.
type series struct {
	name string
	style
	points plotter.XYs
}

// coordinates returns the coordinates of all points of some panels.
func coordinates(panels ...panel) (xs, ys []float64) {
	for _, p := range panels {
		for _, s := range p.series {
			for _, point := range s.points {
				xs = append(xs, point.X)
				ys = append(ys, point.Y)
			}
		}
	}
	return xs, ys
}

func (p panel) height() vg.Length {
	if p.rows == nil {
		return 17 * rowHeight
	}

	lines := len(p.rows) + 2 // two more lines, for the title and the tick labels
	if p.x != "" {
		lines++
	}
	return vg.Length(lines)*rowHeight + gap/2
}

// draw draws the panel on a canvas of its height.
func (p panel) draw(c draw.Canvas, columns columns) error {
	plt, err := p.plot()
	if err != nil {
		return err
	}

	writeLine(c, c.Min.X, c.Max.Y-rowHeight/2, p.title)
	area := draw.Crop(c, columns.names, -columns.figures, gap/2, -rowHeight)
	plt.Draw(area)

	data := plt.DataCanvas(area)
	for i, r := range p.rows {
		y := data.Y(plt.Y.Norm(-float64(i)))
		writeLine(c, c.Min.X+indent, y, r.name)
		writeLine(c, area.Max.X+gap, y, r.figures)
	}
	return nil
}

// plot returns the axes and the series of the panel.
func (p panel) plot() (*plot.Plot, error) {
	plt := plot.New()
	plt.BackgroundColor = nil
	plt.X.Label.Text = p.x
	plt.Y.Label.Text = p.y
	for _, axis := range []*plot.Axis{&plt.X, &plt.Y} {
		axis.Label.TextStyle.Font = textStyle().Font
		axis.Tick.Label.Font = textStyle().Font
		axis.Tick.Length = gap / 2
		axis.Padding = 0
	}

	grid := plotter.NewGrid()
	grid.Vertical.Color = lightGrey
	grid.Horizontal.Color = lightGrey
	plt.Add(grid)
	for i := range p.rows {
		plt.Add(rule(-i))
	}

	for _, s := range p.series {
		if err := p.addSeries(plt, s); err != nil {
			return nil, err
		}
	}

	setRange(&plt.X, p.xAxis)
	if p.rows == nil {
		setRange(&plt.Y, p.yAxis)
		return plt, nil
	}

	plt.HideY()
	plt.Y.Min = 0.5 - float64(len(p.rows))
	plt.Y.Max = 0.5
	return plt, nil
}

func (p panel) addSeries(plt *plot.Plot, s series) error {
	if len(s.points) == 0 {
		return nil
	}

	var points plotter.XYs
	for _, point := range s.points {
		points = append(points, p.place(point))
	}
	line, marks, err := plotter.NewLinePoints(points)
	if err != nil {
		return err
	}

	if s.line != nil {
		line.LineStyle = s.lineStyle()
		plt.Add(line)
	}
	if s.shape != nil {
		marks.GlyphStyle = s.glyphStyle()
		plt.Add(marks)
	}
	return nil
}

// place returns where a point is drawn.
func (p panel) place(point plotter.XY) plotter.XY {
	if p.xAxis != nil {
		point.X = p.xAxis.place(point.X)
	}
	if p.yAxis != nil {
		point.Y = p.yAxis.place(point.Y)
	}
	if p.rows != nil {
		point.Y = -point.Y // the first row is at the top
	}
	return point
}

// setRange makes an axis a duration axis, or a linear one from zero if durations is nil.
func setRange(axis *plot.Axis, durations *durationAxis) {
	if durations != nil {
		durations.apply(axis)
		return
	}
	axis.Min = 0
	axis.Max *= 1.05 // leave a margin, so that no point lies on the edge
}

// rule is a faint line along a row, which leads the eye from its name to its figures.
type rule float64

// Plot implements [plot.Plotter].
func (r rule) Plot(c draw.Canvas, plt *plot.Plot) {
	y := c.Y(plt.Y.Norm(float64(r)))
	c.StrokeLine2(draw.LineStyle{Color: lightGrey, Width: vg.Points(0.25)}, c.Min.X, y, c.Max.X, y)
}
