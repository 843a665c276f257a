package explore

import (
	"cmp"
	"slices"
	"strconv"
)

// maxTurn is how many consecutive steps a caller gets while others are waiting. Without a limit, a caller that polls for another caller's
// write would run forever.
const maxTurn = 20

// step lets one waiting request through, or injects a fault into it. It returns false if no request is waiting, apart from delayed writes.
func (r *race) step() bool {
	c, fault := r.choose()
	switch {
	case c == nil:
		return false
	case c.late:
		r.applyLate(c)
	case fault == Expired:
		r.revokeLeases(c.caller)
	default:
		c.fault <- fault
	}
	return true
}

// choose decides the next step, and records it.
func (r *race) choose() (*call, Fault) {
	r.run.mu.Lock()
	defer r.run.mu.Unlock()
	names := r.sortWaiting()
	if len(names) == 0 || r.waiting[0].late {
		return nil, noFault
	}

	c := r.waiting[r.run.cursor.choose(names[1:])+1]
	fault := r.run.chooseFault(c)
	r.run.recordStep(c, fault)
	// The fault Expired is a step of its own. The request stays in the queue, so that other callers can act between the expiry and the
	// request.
	if fault != Expired {
		r.remove(c)
	}
	if c.caller.index != r.current && !c.late {
		r.current = c.caller.index
		r.turn = 0
	}
	r.turn++
	return c, fault
}

// sortWaiting sorts the waiting requests with the default choice first, and returns the name that each has in a plan. The order does not
// depend on Go's scheduler.
func (r *race) sortWaiting() (names []string) {
	first := r.current
	if r.turn >= maxTurn {
		first++
	}
	rank := func(c *call) int {
		if c.late {
			return len(r.callers)
		}
		return (c.caller.index - first + len(r.callers)) % len(r.callers)
	}
	slices.SortStableFunc(r.waiting, func(a, b *call) int {
		return cmp.Or(rank(a)-rank(b), a.arrival-b.arrival, cmp.Compare(a.String(), b.String()))
	})

	counts := map[string]int{}
	for _, c := range r.waiting {
		name := c.caller.name
		if c.late {
			name += "-late"
		}
		counts[name]++
		if counts[name] > 1 {
			name += strconv.Itoa(counts[name])
		}
		names = append(names, name)
	}
	return names
}

func (r *race) remove(c *call) {
	r.waiting = slices.DeleteFunc(r.waiting, func(other *call) bool { return other == c })
}
