package lanes

import (
	"slices"
	"strings"
)

const (
	claimHeight   = 14 // the upper part of a row, which shows when a manager claimed the lock
	keyHeight     = 4  // the lower part of a row, which shows when its key existed
	ownKeysHeight = 16
)

// lock draws the lane of a lock. Each manager gets a row with its claims, and below them a thin bar for the time that its key existed in
// etcd. Two simultaneous holders thus appear one above the other, and a claim without a key has no bar under it.
func (c *canvas) lock(t lockLane) {
	for i, row := range t.rows {
		height := claimHeight + keyHeight + 1
		if row.manager == unclaimed {
			height = keyHeight
		}
		y := c.lane(height)
		if i == 0 {
			c.name("name", y+claimHeight/2+baseline, t.name)
		}
		for _, claim := range row.claims {
			c.band("claim", claim.from, claim.to, y, claimHeight, row.name+" claims to own "+t.name+" (lease "+claim.lease+")")
		}
		for _, w := range t.violations {
			if w.appliesTo(row) {
				c.hatched("wrongly", "wrong", w.from, w.to, y, claimHeight, t.name+" is "+w.What+" for "+shortTime(w.length()))
			}
		}
		for _, key := range row.keys {
			c.band("standing", key.from, key.to, y+height-keyHeight, keyHeight, "the key "+key.key+" exists in the cluster")
		}
		for _, piece := range t.labels(row) {
			c.label("on "+piece.class, piece.from, piece.to, y+claimHeight/2+baseline, piece.text, piece.short)
		}
	}
}

// labels returns the texts for one row of a lock's lane. They name the holder, or the violation while there is one.
func (l lockLane) labels(row lockRow) []segment {
	var edges []float64
	for _, claim := range row.claims {
		edges = append(edges, claim.from, claim.to)
	}
	for _, w := range l.violations {
		if w.appliesTo(row) {
			edges = append(edges, w.from, w.to)
		}
	}
	return splitSegments(edges, func(piece span) segment {
		var wrong []string
		for _, w := range l.violations {
			if w.appliesTo(row) && w.overlap(piece).length() > 0 {
				wrong = append(wrong, w.What)
			}
		}
		switch {
		case len(wrong) > 0:
			return segment{span: piece, class: "wrongly", text: strings.Join(wrong, ", "), short: shortTime(piece.length())}
		case slices.ContainsFunc(row.claims, func(c keySpan) bool { return c.overlap(piece).length() > 0 }):
			return segment{span: piece, class: "claim", text: "owned by " + row.name, short: "owned"}
		}
		return segment{span: piece}
	})
}

// keys draws whether the manager's own keys exist.
func (c *canvas) keys(states []segment) {
	if len(states) == 0 {
		return
	}
	y := c.lane(ownKeysHeight)
	c.name("name", y+ownKeysHeight/2+baseline, "own keys")
	for _, s := range states {
		tip := s.text
		if s.class != "foreign" {
			tip = "the manager's own keys: " + s.text
		}
		c.band("keys "+s.class, s.from, s.to, y+1, ownKeysHeight-2, tip)
		c.label("on keys "+s.class, s.from, s.to, y+ownKeysHeight/2+baseline, s.text, s.short)
	}
}
