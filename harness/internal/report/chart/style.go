package chart

import (
	"image/color"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// style is how the points of a series are drawn: by a shape, a line, or both.
type style struct {
	shade color.Color
	shape draw.GlyphDrawer
	line  []vg.Length // the line's dash pattern, such as solid; nil for no line
}

// Blue, vermilion and the other hues come from the Okabe-Ito palette, which colour-blind people can tell apart. The shapes carry the same
// information.
var (
	black     = color.Black
	white     = color.White
	lightGrey = color.Gray{0xe0}
	blue      = color.RGBA{0x00, 0x72, 0xb2, 0xff}
	lightBlue = color.RGBA{0xa8, 0xd0, 0xea, 0xff}
	vermilion = color.RGBA{0xd5, 0x5e, 0x00, 0xff}
	solid     = []vg.Length{}
	dashed    = []vg.Length{2 * vg.Millimeter, vg.Millimeter}
	dotted    = []vg.Length{vg.Millimeter / 4, vg.Millimeter}

	medianStyle = style{shade: blue, shape: draw.CircleGlyph{}}
	p99Style    = style{shade: blue, shape: draw.RingGlyph{}}
	boundStyle  = style{shade: black, shape: barGlyph{}}
	failedStyle = style{shade: vermilion, shape: draw.BoxGlyph{}}
)

func (s style) lineStyle() draw.LineStyle {
	return draw.LineStyle{Color: s.shade, Width: vg.Millimeter / 3, Dashes: s.line}
}

func (s style) glyphStyle() draw.GlyphStyle {
	return draw.GlyphStyle{Color: s.shade, Shape: s.shape, Radius: 1.1 * vg.Millimeter}
}

// barGlyph is a vertical stroke that marks a limit. A dot or a cross would look like another measurement.
type barGlyph struct{}

// DrawGlyph implements [draw.GlyphDrawer].
func (barGlyph) DrawGlyph(c *draw.Canvas, style draw.GlyphStyle, at vg.Point) {
	const half = 0.4 * rowHeight
	c.StrokeLine2(draw.LineStyle{Color: style.Color, Width: vg.Millimeter / 3}, at.X, at.Y-half, at.X, at.Y+half)
}
