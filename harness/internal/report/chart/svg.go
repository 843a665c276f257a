package chart

import (
	"fmt"
	"io"
	"strings"

	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// newCanvas returns an empty canvas for one of the [Formats].
func newCanvas(width, height vg.Length, format string) (vg.CanvasWriterTo, error) {
	if format == "svg" {
		return &svgCanvas{Canvas: vgsvg.New(width, height)}, nil
	}
	return draw.NewFormattedCanvas(width, height, format)
}

// svgCanvas is an SVG canvas that fixes the width of each text with a textLength attribute. Unlike PNG and PDF, an SVG file leaves the
// choice of font to the viewer, and a wider font would otherwise run over the edge.
type svgCanvas struct {
	*vgsvg.Canvas
	lengths []vg.Length // the width of each text, in the order in which they were drawn
}

// FillString implements [vg.Canvas].
func (c *svgCanvas) FillString(face font.Face, at vg.Point, text string) {
	c.lengths = append(c.lengths, face.Width(text))
	c.Canvas.FillString(face, at, text)
}

// WriteTo implements [io.WriterTo]. Package vgsvg cannot add attributes, so it edits the finished file.
func (c *svgCanvas) WriteTo(to io.Writer) (int64, error) {
	var plain strings.Builder
	if _, err := c.Canvas.WriteTo(&plain); err != nil {
		return 0, err
	}

	var fitted strings.Builder
	parts := strings.Split(plain.String(), "<text ")
	fitted.WriteString(parts[0])
	for i, part := range parts[1:] {
		fmt.Fprintf(&fitted, `<text textLength="%.2f" lengthAdjust="spacingAndGlyphs" `, c.lengths[i].Points())
		fitted.WriteString(strings.Replace(part, "font-family:Liberation Sans", "font-family:Liberation Sans,Arial,sans-serif", 1))
	}

	n, err := io.WriteString(to, fitted.String())
	return int64(n), err
}
