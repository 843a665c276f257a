package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// drawer draws one schedule, step by step.
type drawer struct {
	*rand.Rand
	seed  uint64
	space Space
	s     Schedule
	// keepQuorum means that a step which may cost a quorum is left out.
	keepQuorum bool
	// at is the start time of the next incident. No incident starts after limit.
	at, limit time.Duration
	// usedIncidents holds the indexes of the incidents drawn so far.
	usedIncidents map[int]bool
}

// chance returns true with the given probability.
func (d *drawer) chance(percent int) bool { return d.IntN(100) < percent }

// weighted returns a random index, in proportion to the weights.
func (d *drawer) weighted(weights ...int) int { return weightedIndex(d.Uint64(), weights) }

// weightedIndex returns the index of the weight that lies at the fraction share/(1<<64) of their sum.
func weightedIndex(share uint64, weights []int) int {
	sum := 0
	for _, w := range weights {
		sum += w
	}
	at := int(share >> 32 * uint64(sum) >> 32)
	for i, w := range weights {
		if at -= w; at < 0 {
			return i
		}
	}
	return 0
}

// pick draws an item of a list.
func pick[T any](d *drawer, list []T) T { return list[d.IntN(len(list))] }

// between draws a duration from low to high, in whole hundredths of a second.
func (d *drawer) between(low, high time.Duration) time.Duration {
	const unit = 10 * time.Millisecond
	low, high = low/unit, high/unit
	return (low + time.Duration(d.Int64N(int64(max(1, high-low+1))))) * unit
}

// These are the classes of step lengths, from shortest to longest; see lengthOf.
const (
	spanBrief      = iota // up to two election timeouts
	spanDetection         // about as long as a manager needs to notice that a member has fallen behind
	spanRecovery          // about as long as a recovery from a hung leader
	spanKeepAlive         // longer than gRPC keepalive needs to detect a dead connection
	spanQuarantine        // longer than a manager typically avoids a member that failed
	spanLease             // longer than a lease's TTL
)

// length draws how long a step lasts.
func (d *drawer) length() time.Duration { return d.lengthOf(d.weighted(10, 10, 20, 35, 15, 10)) }

// lengthOf draws a step length from the class span, which is one of the span constants.
func (d *drawer) lengthOf(span int) time.Duration {
	t := d.space.timing()
	switch span {
	case spanBrief:
		return d.between(t.Heartbeat, 2*t.Election)
	case spanDetection:
		return d.between(2*t.Election, 6*t.Election)
	case spanRecovery:
		return d.between(6*t.Election, t.KeepAlive+2*t.Election)
	case spanKeepAlive:
		return d.between(t.KeepAlive+2*t.Election, 25*t.Election)
	case spanQuarantine:
		return d.between(25*t.Election, t.LeaseTTL)
	}
	return d.between(t.LeaseTTL, t.LeaseTTL+t.Refresh)
}

// gap draws a short pause between two related steps or incidents. The pause may be zero.
func (d *drawer) gap() time.Duration {
	t := d.space.timing()
	switch d.weighted(20, 40, 40) {
	case 0:
		return 0
	case 1:
		return d.between(0, 3*t.Election)
	}
	return d.between(3*t.Election, 10*t.Election)
}

// advance moves the start of the next incident forward, usually past the end of all earlier steps. The checks are more lenient while faults
// overlap, so separate faults expose more bugs.
func (d *drawer) advance() {
	t := d.space.timing()
	if d.chance(25) {
		d.at += d.gap()
		return
	}
	d.at = max(d.at, d.s.End()+d.between(2*t.Election, 8*t.Election))
}

// size returns the number of members with which a cluster starts.
func (d *drawer) size(cluster string) int {
	for _, c := range d.s.Clusters {
		if c.Name == cluster {
			return c.Members
		}
	}
	return 1
}

// names returns the names of the clusters.
func (d *drawer) names() []string {
	var names []string
	for _, c := range d.s.Clusters {
		names = append(names, c.Name)
	}
	return names
}

// hasRival reports whether the schedule has a second manager.
func (d *drawer) hasRival() bool {
	return slices.ContainsFunc(d.s.Steps, func(s Step) bool { return s.Action == Rival{} })
}

// add adds a step if the constraints allow it, and reports whether it did.
func (d *drawer) add(at, length time.Duration, action Action) bool {
	if d.space.needsReconfig(action) || d.space.needsLifecycle(action) {
		return false
	}
	if inject, ok := action.(Inject); ok {
		switch {
		case !d.space.hasFault(inject.Fault.Name()):
			return false
		case inject.Fault.Once():
			length = 0
		// The caller passed no length because it expected an instantaneous fault, but this fault needs one.
		case length == 0:
			length = d.length()
		}
	}
	if at+length > d.limit+2*d.space.timing().LeaseTTL {
		return false
	}
	next := d.s
	next.Steps = sortSteps(append(slices.Clone(d.s.Steps), Step{At: at, For: length, Action: action}))
	if d.keepQuorum && !keepsQuorum(next) || !leavesAnotherMember(next) || next.Check() != nil {
		return false
	}
	d.s = next
	return true
}

// sortSteps sorts steps by start time. Simultaneous steps keep their order.
func sortSteps(steps []Step) []Step {
	slices.SortStableFunc(steps, func(a, b Step) int { return int(a.At - b.At) })
	return steps
}

// subset returns the cluster names for an Apply step, in random order. It usually omits the cluster named without.
func (d *drawer) subset(without string) []string {
	names := d.shuffled()
	if len(names) > 1 && d.chance(60) {
		names = slices.DeleteFunc(names, func(n string) bool { return n == without })
	}
	return names
}

// shuffled returns all clusters in a drawn order.
func (d *drawer) shuffled() []string {
	names := d.names()
	d.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}
