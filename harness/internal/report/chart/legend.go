package chart

import (
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// sampleWidth is the width of the line or shape before a name in a legend.
const sampleWidth = 6 * vg.Millimeter

// legend holds the series that a picture's legend lists, with one slice for each line of the legend.
type legend [][]series

// newLegend lists each series that has points once, in lines of at most the given width.
func newLegend(panels []panel, width vg.Length) (l legend) {
	listed := map[string]bool{}
	var free vg.Length
	for _, p := range panels {
		for _, s := range p.series {
			if listed[s.name] || len(s.points) == 0 {
				continue
			}
			listed[s.name] = true

			if keyWidth(s) > free {
				l = append(l, nil)
				free = width
			}
			l[len(l)-1] = append(l[len(l)-1], s)
			free -= keyWidth(s)
		}
	}
	return l
}

// keyWidth returns the room that a series takes in a legend.
func keyWidth(s series) vg.Length { return sampleWidth + roomFor(s.name) + 2*gap }

func (l legend) height() vg.Length { return vg.Length(len(l)) * rowHeight }

// draw draws the legend at the top of a canvas.
func (l legend) draw(c draw.Canvas) {
	y := c.Max.Y - rowHeight/2
	for _, line := range l {
		x := c.Min.X
		for _, s := range line {
			if s.line != nil {
				c.StrokeLine2(s.lineStyle(), x, y, x+sampleWidth, y)
			}
			c.DrawGlyph(s.glyphStyle(), vg.Point{X: x + sampleWidth/2, Y: y})
			writeLine(c, x+sampleWidth+gap/2, y, s.name)
			x += keyWidth(s)
		}
		y -= rowHeight
	}
}
