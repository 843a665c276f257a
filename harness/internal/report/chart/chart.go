// Package chart draws results as pictures with the drawing library gonum.org/v1/plot. It is separate from package report, so that only a
// program that draws links the library:
//
//	Recoveries   the distributions of what the command bench measured
//	Sweep        how recoveries depend on an interval
//	Soak         the results of a soak: recoveries, bounds, failures
//
// Each of these functions turns its results into panels, which picture.write lays out and draws. Begin reading at [Recoveries].
//
// The stormwatch command uses this package. Other programs and tests rarely need it.
package chart

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	_ "gonum.org/v1/plot/vg/vgimg" // the format png
	_ "gonum.org/v1/plot/vg/vgpdf" // the format pdf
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

const (
	minWidth     = 220 * vg.Millimeter // about the width of a README
	minPlotWidth = 90 * vg.Millimeter
	rowHeight    = 4.5 * vg.Millimeter
	textSize     = 3.2 * vg.Millimeter
	gap          = 2 * vg.Millimeter
)

// picture is a heading, a legend, and panels one below the other.
type picture struct {
	heading string
	panels  []panel
}

// write draws the picture in one of the [Formats]. The picture is as wide as its texts need.
func (p picture) write(to io.Writer, format string) error {
	width := p.width()
	legend := newLegend(p.panels, width-2*gap)
	height := rowHeight + legend.height() + 3*gap
	for _, one := range p.panels {
		height += one.height()
	}

	canvas, err := newCanvas(width, height, format)
	if err != nil {
		return err
	}
	c := draw.NewCanvas(canvas, width, height)
	c.SetColor(white) // so that the picture looks the same on a dark page
	c.Fill(c.Rectangle.Path())
	c = draw.Crop(c, gap, -gap, gap, -gap)

	writeLine(c, c.Min.X, c.Max.Y-rowHeight/2, p.heading)
	c.Max.Y -= rowHeight
	legend.draw(c)
	c.Max.Y -= legend.height() + gap

	for _, one := range p.panels {
		area := c
		area.Min.Y = c.Max.Y - one.height()
		if err := one.draw(area, p.columns()); err != nil {
			return err
		}
		c.Max.Y = area.Min.Y
	}

	_, err = canvas.WriteTo(to)
	return err
}

func (p picture) width() vg.Length {
	columns := p.columns()
	width := max(columns.names+minPlotWidth+columns.figures, roomFor(p.heading))
	for _, one := range p.panels {
		width = max(width, roomFor(one.title))
		for _, s := range one.series {
			width = max(width, keyWidth(s))
		}
	}
	return max(minWidth, width+2*gap)
}

// columns are the widths of the texts beside the plots. They are the same for all panels, so that the axes line up.
type columns struct{ names, figures vg.Length }

func (p picture) columns() (c columns) {
	for _, one := range p.panels {
		for _, r := range one.rows {
			c.names = max(c.names, indent+roomFor(r.name)+gap)
			c.figures = max(c.figures, gap+roomFor(r.figures))
		}
	}
	return c
}

func textStyle() draw.TextStyle {
	style := draw.TextStyle{Color: black, Font: plot.DefaultFont, Handler: plot.DefaultTextHandler}
	style.Font.Size = textSize
	style.Font.Variant = "Sans"
	return style
}

// roomFor returns the width to reserve for a text. It adds 18%, because some SVG viewers ignore the text length that [svgCanvas] sets, and
// use a wider font such as DejaVu Sans.
func roomFor(text string) vg.Length { return 1.18 * textStyle().Width(text) }

// writeLine writes a text that begins at x and is centred on the height y.
func writeLine(c draw.Canvas, x, y vg.Length, text string) {
	style := textStyle()
	style.YAlign = draw.YCenter
	c.FillText(style, vg.Point{X: x, Y: y + gap/4}, text)
}
