package explore

import (
	"fmt"
	"hash/fnv"
	"slices"
)

// cursor follows a plan through the steps of a run. Once the plan is used up, it collects the choices that other runs could make instead of
// the default.
type cursor struct {
	remaining Plan // the deviations still to be made; never emptied if the run diverges
	steps     int  // the number of completed steps
	history   uint64
	further   []Deviation
}

// take returns the index in choices of the plan's deviation for this step, or -1 if the plan has none among them.
func (c *cursor) take(choices []string) int {
	if len(c.remaining) == 0 {
		return -1
	}
	next := c.remaining[0]
	sameHistory := next.history == 0 || next.history == c.history
	if next.Step != c.steps+1 || !sameHistory {
		return -1
	}

	i := slices.Index(choices, next.Choice)
	if i >= 0 {
		c.remaining = c.remaining[1:]
	}
	return i
}

// offer collects choices for later runs to explore. It ignores the choices before the plan's last deviation, since an earlier run has
// already collected them.
func (c *cursor) offer(choices []string) {
	if len(c.remaining) > 0 {
		return
	}
	for _, choice := range choices {
		c.further = append(c.further, Deviation{Step: c.steps + 1, Choice: choice, history: c.history})
	}
}

// choose returns the index of the choice that the plan makes at this step. If there is none, it offers all choices to later runs, and
// returns -1.
func (c *cursor) choose(choices []string) int {
	i := c.take(choices)
	if i < 0 {
		c.offer(choices)
	}
	return i
}

// advance ends a step, and adds its caller and method to the history hash. The request's key is left out, since keys may be random.
func (c *cursor) advance(caller, method string) {
	hash := fnv.New64a()
	fmt.Fprint(hash, c.history, caller, method)
	c.history = hash.Sum64()
	c.steps++
}
