package explore

import (
	"fmt"
	"hash/fnv"
	"slices"
)

// cursor follows a plan through the steps of a run, and collects the choices that come after it.
type cursor struct {
	remaining Plan // stays as it is once the run has left the plan
	steps     int  // how many are over
	history   uint64
	further   []Deviation
}

// take returns the index of the choice that the plan makes at this step, or -1 if it makes none of these.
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

// offer collects choices for other runs. An earlier run has collected those before the plan's last deviation.
func (c *cursor) offer(choices []string) {
	if len(c.remaining) > 0 {
		return
	}
	for _, choice := range choices {
		c.further = append(c.further, Deviation{Step: c.steps + 1, Choice: choice, history: c.history})
	}
}

// choose takes one of the choices, or else offers them all.
func (c *cursor) choose(choices []string) int {
	i := c.take(choices)
	if i < 0 {
		c.offer(choices)
	}
	return i
}

// advance ends a step. Its key is not part of the history, since keys may be random.
func (c *cursor) advance(caller, method string) {
	hash := fnv.New64a()
	fmt.Fprint(hash, c.history, caller, method)
	c.history = hash.Sum64()
	c.steps++
}
