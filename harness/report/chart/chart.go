// Package chart draws results as pictures with the drawing library gonum.org/v1/plot. It is separate from package report, so that only a
// program that draws links the library:
//
//	Recoveries   the distributions of what the command bench measured
//	Sweep        how recoveries depend on an interval
//	Soak         the results of a soak: recoveries, bounds, failures
//
// Each function turns its results into panels, which a shared painter draws.
//
// This package serves the harness. Programs and tests rarely import it.
package chart

import (
	"fmt"
	"image/color"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	_ "gonum.org/v1/plot/vg/vgimg" // the format png
	_ "gonum.org/v1/plot/vg/vgpdf" // the format pdf
	_ "gonum.org/v1/plot/vg/vgsvg" // the format svg
)

// Formats returns the formats in which pictures can be written.
func Formats() []string { return []string{"svg", "png", "pdf"} }

// FormatOf returns the format that the extension of a file names. It returns an error for an unknown format.
func FormatOf(file string) (string, error) {
	format := strings.TrimPrefix(strings.ToLower(filepath.Ext(file)), ".")
	if !slices.Contains(Formats(), format) {
		return "", fmt.Errorf("%s: want a name that ends in .%s", file, strings.Join(Formats(), " or ."))
	}
	return format, nil
}

// panel is a part of a picture: points and lines over a horizontal axis. If it has rows, a point's Y is the number of its row.
type panel struct {
	title, x, y string
	rows        []row
	seconds     bool // the horizontal axis is logarithmic, for durations from milliseconds to hours
	series      []series
}

// row is a name at the left and figures at the right.
type row struct{ name, figures string }

// series are points of one kind, which the legend names.
type series struct {
	name string
	style
	points plotter.XYs
}

// style is how the points of a series are drawn: by a shape, a line, or both.
type style struct {
	shade color.Color
	shape draw.GlyphDrawer
	line  []vg.Length // its dashes, see solid
}

const (
	width      = 240 * vg.Millimeter
	rowHeight  = 5 * vg.Millimeter
	textSize   = 3 * vg.Millimeter
	gap        = 2 * vg.Millimeter
	minSeconds = 0.01 // where a duration axis starts, in seconds; shorter values are drawn there
)

// Blue, vermilion and the other hues come from the Okabe-Ito palette, which colour-blind people can tell apart. The shapes carry the same
// information.
var (
	blue      = color.RGBA{0x00, 0x72, 0xb2, 0xff}
	lightBlue = color.RGBA{0xa8, 0xd0, 0xea, 0xff}
	vermilion = color.RGBA{0xd5, 0x5e, 0x00, 0xff}
	solid     = []vg.Length{}
	dashed    = []vg.Length{2 * vg.Millimeter, vg.Millimeter}
	dotted    = []vg.Length{vg.Millimeter / 4, vg.Millimeter}

	medianStyle = style{shade: blue, shape: draw.CircleGlyph{}}
	p99Style    = style{shade: blue, shape: draw.RingGlyph{}}
	boundStyle  = style{shade: vermilion, shape: draw.CrossGlyph{}}
)

// height is the height of a panel.
func (p panel) height() vg.Length {
	if p.rows == nil {
		return 14 * rowHeight
	}
	return vg.Length(len(p.rows)+4) * rowHeight
}

// paint writes a picture: a heading, the panels one below the other, and a legend of their series.
func paint(to io.Writer, format, heading string, panels []panel) error {
	legend := plot.NewLegend()
	legend.Left, legend.TextStyle, legend.Padding = true, textStyle(), gap/2
	var plots []*plot.Plot
	var named []string
	height := rowHeight + 2*gap
	for _, p := range panels {
		plt, err := p.plot(func(name string, thumbs []plot.Thumbnailer) {
			if !slices.Contains(named, name) {
				named = append(named, name)
				legend.Add(name, thumbs...)
			}
		})
		if err != nil {
			return err
		}
		plots = append(plots, plt)
		height += p.height()
	}
	height += vg.Length(len(named)) * rowHeight
	canvas, err := draw.NewFormattedCanvas(width, height, format)
	if err != nil {
		return err
	}
	c := draw.NewCanvas(canvas, width, height)
	c.SetColor(color.White) // so that the picture looks the same on a dark page
	c.Fill(c.Rectangle.Path())
	c = draw.Crop(c, gap, -gap, gap, -gap)
	c.FillText(textStyle(), vg.Point{X: c.Min.X, Y: c.Max.Y - textSize}, heading)
	top := c.Max.Y - rowHeight
	for i, p := range plots {
		at := c
		at.Max.Y, at.Min.Y = top, top-panels[i].height()+gap
		p.Draw(at)
		top -= panels[i].height()
	}
	legend.Draw(c)
	_, err = canvas.WriteTo(to)
	return err
}

func textStyle() draw.TextStyle {
	style := draw.TextStyle{Color: color.Black, Font: plot.DefaultFont, Handler: plot.DefaultTextHandler}
	style.Font.Size, style.Font.Variant = textSize, "Sans"
	return style
}

// plot makes the plot of a panel, and adds its series to the legend.
func (p panel) plot(addLegend func(string, []plot.Thumbnailer)) (*plot.Plot, error) {
	plt := plot.New()
	plt.Title.Text, plt.X.Label.Text, plt.Y.Label.Text = p.title, p.x, p.y
	for _, style := range []*draw.TextStyle{
		&plt.Title.TextStyle, &plt.X.Label.TextStyle, &plt.Y.Label.TextStyle, &plt.X.Tick.Label,
		&plt.Y.Tick.Label,
	} {
		style.Font.Variant, style.Font.Size = "Sans", textSize
	}
	plt.Add(plotter.NewGrid())
	for _, s := range p.series {
		points := slices.Clone(s.points)
		for i := range points {
			if p.rows != nil {
				points[i].Y = -points[i].Y // the first row is at the top
			}
			if p.seconds {
				points[i].X = max(points[i].X, minSeconds)
			}
		}
		if len(points) == 0 {
			continue
		}
		line, marks, err := plotter.NewLinePoints(points)
		if err != nil {
			return nil, err
		}
		var thumbs []plot.Thumbnailer
		if s.line != nil {
			line.Color, line.Width, line.Dashes = s.shade, vg.Millimeter/3, s.line
			plt.Add(line)
			thumbs = append(thumbs, line)
		}
		if s.shape != nil {
			marks.GlyphStyle = draw.GlyphStyle{Color: s.shade, Shape: s.shape, Radius: vg.Millimeter}
			plt.Add(marks)
			thumbs = append(thumbs, marks)
		}
		addLegend(s.name, thumbs)
	}
	if p.seconds {
		plt.X.Scale, plt.X.Tick.Marker = plot.LogScale{}, durationTicks{}
		ticks := durationTicks{}.Ticks(plt.X.Min, plt.X.Max)
		plt.X.Min, plt.X.Max = ticks[0].Value, ticks[len(ticks)-1].Value
	} else {
		plt.X.Min, plt.X.Max = 0, 1.02*plt.X.Max // nothing lies on the edge
	}
	if p.rows == nil {
		plt.Y.Min, plt.Y.Max = 0, 1.05*plt.Y.Max
		return plt, nil
	}
	return plt, p.labelRows(plt)
}

// labelRows writes the names and the figures of the rows beside a plot.
func (p panel) labelRows(plt *plot.Plot) error {
	var names plot.ConstantTicks
	var figures plotter.XYLabels
	inside := plt.X.Max - 1e-6*(plt.X.Max-plt.X.Min) // rounding could push a point on the edge outside
	for i, r := range p.rows {
		names = append(names, plot.Tick{Value: -float64(i), Label: r.name})
		figures.XYs = append(figures.XYs, plotter.XY{X: inside, Y: -float64(i)})
		figures.Labels = append(figures.Labels, r.figures)
	}
	labels, err := plotter.NewLabels(figures)
	if err != nil {
		return err
	}
	for i := range labels.TextStyle {
		labels.TextStyle[i] = textStyle()
		labels.TextStyle[i].YAlign = draw.YCenter
	}
	labels.Offset = vg.Point{X: gap, Y: gap / 4}
	plt.Add(labels)
	plt.Y.Tick.Marker, plt.Y.Min, plt.Y.Max = names, 0.5-float64(len(p.rows)), 0.5
	return nil
}

// durationTicks places ticks at 0.01, 0.02, 0.05, 0.1 and so on, covering the plotted range.
type durationTicks struct{}

// Ticks implements [plot.Ticker].
func (durationTicks) Ticks(least, most float64) (list []plot.Tick) {
	for decade := minSeconds; ; decade *= 10 {
		for _, factor := range []float64{1, 2, 5} {
			value, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", decade*factor), 64)
			tick := plot.Tick{Value: value, Label: strconv.FormatFloat(value, 'f', -1, 64)}
			if value <= least {
				list = nil
			}
			list = append(list, tick)
			if value >= most && len(list) > 1 {
				return list
			}
		}
	}
}
