package lanes

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The dimensions of a picture, in pixels.
const (
	gutter        = 136 // the width of the column of lane names, at the left
	rightPad      = 14
	axisHeight    = 26
	headHeight    = 24 // the row with a cluster's name
	titleHeight   = 20 // the row with a manager's name, if there are several managers
	markHeight    = 18 // the row with the labels of failures, below a cluster's name
	laneGap       = 4
	charWidth     = 6.3 // the average width of a character
	markCharWidth = 7   // the same for the bold text of a mark
	baseline      = 4   // from the middle of a line of text to its baseline
	labelPad      = 3   // from the left end of a band to its label
)

// canvas collects the SVG elements of a picture in three layers. fixed holds what a zoom does not affect, such as the lane names. scaled
// holds the shapes that stretch with the time axis. Their x coordinates are in milliseconds, so a zoom changes only one transform. pinned
// holds the texts that are tied to a time. They must not be stretched, so lanes.js moves each of them.
type canvas struct {
	view
	id                    string
	fixed, scaled, pinned strings.Builder
	y                     int             // the y coordinate of the next lane
	begin, end            float64         // the earliest time that the picture contains, and the end of the run
	patterns              map[string]bool // the patterns that are used
	pins                  map[int][]span  // the pixels occupied by pinned texts, by y coordinate
}

// view is the time range that a picture shows, and the picture's width in pixels.
type view struct{ from, to, width float64 }

// scale is how many pixels a millisecond takes.
func (v view) scale() float64 { return (v.width - gutter - rightPad) / (v.to - v.from) }

// x is the horizontal position of an instant.
func (v view) x(at float64) float64 { return gutter + (at-v.from)*v.scale() }

// number prints a coordinate, rounded to a tenth.
func number(n float64) string {
	n = math.Round(n*10) / 10
	if n == 0 {
		n = 0 // turn -0 into 0
	}
	return strconv.FormatFloat(n, 'f', -1, 64)
}

// escape escapes text for SVG.
func escape(text string) string { return html.EscapeString(text) }

// band draws a rectangle from one instant to another. tip is its tooltip, and may be empty.
func (c *canvas) band(class string, from, to float64, y, height int, tip string) {
	c.rect(class, "", from, to, y, height, tip)
}

// hatched is like band, but fills the rectangle with the named entry of patterns.
func (c *canvas) hatched(class, pattern string, from, to float64, y, height int, tip string) {
	c.patterns[pattern] = true
	c.rect(class, fmt.Sprintf(` fill="url(#%s-%s)"`, c.id, pattern), from, to, y, height, tip)
}

func (c *canvas) rect(class, fill string, from, to float64, y, height int, tip string) {
	if to < c.begin {
		return
	}
	if tip != "" {
		tip = fmt.Sprintf(` data-tip="%s"`, escape(tip))
	}
	fmt.Fprintf(&c.scaled, `<rect class="%s"%s x="%s" y="%d" width="%s" height="%d"%s/>`, class, fill, number(from), y, number(to-from),
		height, tip)
}

// path draws a path whose horizontal coordinates are instants.
func (c *canvas) path(class, d, attrs string) {
	if d != "" {
		fmt.Fprintf(&c.scaled, `<path class="%s" d="%s"%s/>`, class, d, attrs)
	}
}

// pin draws a text that begins at an instant, or ends there if it would otherwise run off the picture. If it fits on neither side, it
// begins at the left edge. A text that overlaps another is hidden until a zoom separates them. lanes.js repeats this layout after a zoom.
func (c *canvas) pin(class string, at float64, y int, text string) {
	if at < c.begin {
		return
	}
	x, long, attrs := c.x(at)+labelPad, markCharWidth*float64(utf8.RuneCountInString(text)), ""
	extent := span{x, x + long}
	if extent.to > c.width-rightPad {
		x, attrs = x-2*labelPad, ` text-anchor="end"`
		extent = span{x - long, x}
	}
	if extent.from < gutter && at >= c.from {
		x, attrs = gutter, ""
		extent = span{x, x + long}
	}
	if slices.ContainsFunc(c.pins[y], func(other span) bool { return extent.overlap(other).length() > 0 }) {
		attrs += ` visibility="hidden"`
	} else {
		c.pins[y] = append(c.pins[y], extent)
	}
	fmt.Fprintf(&c.pinned, `<text class="%s" data-t="%s" x="%s" y="%d"%s>%s</text>`, class, number(at), number(x), y, attrs, escape(text))
}

// label writes the text long inside a band, truncated to fit. If too little of it would remain, label writes short instead, provided that
// it fits. lanes.js repeats this choice after each zoom.
func (c *canvas) label(class string, from, to float64, y int, long, short string) {
	if to < c.begin {
		return
	}
	x := max(c.x(from), gutter)
	room := min(c.x(to), c.width-rightPad) - x - 2*labelPad
	fmt.Fprintf(&c.pinned, `<text class="%s" data-t="%s" data-u="%s" data-long="%s" data-short="%s" x="%s" y="%d">%s</text>`,
		class, number(from), number(to), escape(long), escape(short), number(x+labelPad), y, escape(fitText(long, short, room)))
}

// minLabelChars is the length at or below which a truncated label is not worth showing, so that its short form is used.
const minLabelChars = 12

func fitText(long, short string, room float64) string {
	most := int(room / charWidth)
	switch {
	case utf8.RuneCountInString(long) <= most:
		return long
	case most > max(minLabelChars, utf8.RuneCountInString(short)):
		return string([]rune(long)[:most-1]) + "…"
	case utf8.RuneCountInString(short) <= most:
		return short
	}
	return ""
}

// name writes the name of a lane into the gutter.
func (c *canvas) name(class string, y int, text string) {
	if most := int(math.Floor((gutter - 10) / charWidth)); utf8.RuneCountInString(text) > most {
		runes := []rune(text)
		text = "…" + string(runes[len(runes)-most+1:])
	}
	fmt.Fprintf(&c.fixed, `<text class="%s" x="%d" y="%d">%s</text>`, class, gutter-8, y, escape(text))
}

// lane begins a lane of the given height and returns its upper edge.
func (c *canvas) lane(height int) int {
	y := c.y
	c.y += height + laneGap
	return y
}

// strokes returns an SVG path with a vertical stroke at each instant. The strokes start at y and are high pixels long. Instants that round
// to the same millisecond share one stroke.
func strokes(instants []float64, y, high int) string {
	var d strings.Builder
	last := -1.0
	for _, at := range instants {
		switch at = math.Round(at); {
		case last < 0:
			fmt.Fprintf(&d, "M%s %dv%d", number(at), y, high)
		case at != last:
			fmt.Fprintf(&d, "m%s-%dv%d", number(at-last), high, high)
		}
		last = at
	}
	return d.String()
}

// since returns the sorted instants without those before c.begin, which the picture does not contain.
func (c *canvas) since(instants []float64) []float64 {
	i, _ := slices.BinarySearch(instants, c.begin)
	return instants[i:]
}
