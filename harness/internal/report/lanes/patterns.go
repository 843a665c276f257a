package lanes

import (
	"fmt"
	"slices"
	"strings"
)

// patterns are the fill patterns that distinguish faults without relying on colour. Each has a name, the SVG path of its tile of 8 by 8
// pixels, and the words (see report.Fault.Word) of the faults that are drawn with it.
var patterns = []struct {
	name, path string
	words      []string
}{
	// rising lines
	{"hung", "M-2 10L10 -2M-2 2L2 -2M6 10L10 6", []string{"hung", "stuck", "without its disk", "its API server hung"}},
	// dashes
	{"slow", "M1 2h2M5 6h2", []string{"slow", "stalled"}},
	// crosses
	{"frozen", "M0 0L8 8M8 0L0 8", []string{"frozen", "paused"}},
	// falling lines
	{"cut", "M-2 -2L10 10M6 -2L10 2M-2 6L2 10", []string{"cut off", "cut off one way", "down"}},
	// vertical lines
	{"unreachable", "M2 0V8M6 0V8", []string{"unreachable", "half open", "refusing", "reset", "wrongly advertised"}},
	// a grid
	{"dead", "M0 2H8M0 6H8M2 0V8M6 0V8", []string{"killed", "dead", "its API server gone"}},
	// horizontal lines
	{"muted", "M0 4H8", []string{
		"silent", "ignoring new watches", "withholding events", "withholding events of one watch",
		"not renewing leases", "dropping answers",
	}},
	{"other", "M3 3h2v2h-2z", nil},                     // dots
	{"wrong", "M-2 -2L10 10M6 -2L10 2M-2 6L2 10", nil}, // falling lines, for a lock that is claimed wrongly
	{"stale", "M-2 -2L10 10M6 -2L10 2M-2 6L2 10", nil}, // falling lines on a tint, for a stale leader
}

// patternOf is the name of the pattern that shows a fault.
func patternOf(word string) string {
	for _, p := range patterns {
		if slices.Contains(p.words, word) {
			return p.name
		}
	}
	return "other"
}

// defs returns the SVG defs element, with the fill patterns in use and the clip path. The lanes are in a layer that is scaled horizontally,
// so their patterns get the inverse scale to look undistorted. The legend is not scaled, and has its own copies, whose names begin with
// key-.
func (c *canvas) defs(high int) string {
	var d strings.Builder
	d.WriteString("<defs>")
	for _, p := range patterns {
		for _, name := range []string{p.name, "key-" + p.name} {
			if c.patterns[name] {
				stretch := 1.0
				if name == p.name {
					stretch = 1 / c.scale()
				}
				fmt.Fprintf(&d,
					`<pattern id="%s-%s" class="pattern %s" width="8" height="8" patternUnits="userSpaceOnUse" `+
						`patternTransform="scale(%s 1)">`+
						`<rect width="8" height="8"/><path d="%s"/></pattern>`, c.id, name, p.name, precise(stretch), p.path)
			}
		}
	}
	fmt.Fprintf(&d, `<clipPath id="%s-clip"><rect x="%d" y="0" width="%s" height="%d"/></clipPath></defs>`,
		c.id, gutter, number(c.width-gutter-rightPad), high)
	return d.String()
}
