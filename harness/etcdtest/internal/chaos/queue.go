package chaos

import (
	"slices"
)

const (
	// recoveryShare gives every third run to a plan with several faults, unless those with one need the last runs.
	recoveryShare = 3
	// recoveryRound is how often each fault is tried at each line before plans with several faults get more than their share.
	recoveryRound = 3
	// recoveryDepth is how many messages of a source can count as the recovery from a fault.
	recoveryDepth = 2

	// lostResponse is tried early at each line that writes. Code that takes an error for "not applied" fails only under such a fault.
	lostResponse = "lost"
)

// Queue holds the plans that have yet to run. It returns first the plan that is least like those before it.
type Queue struct {
	// Faults bounds each plan, and Runs is how many plans will run at most.
	Faults, Runs int
	Filter       Filter
	// FavorRefusals tries them twice as often, for a small search whose healthy run has each line in a start and in a recovery.
	FavorRefusals bool

	// Added and Removed count the plans that each entry of the filter has selected.
	Added, Removed map[Entry]int
	Failures       []*Failure

	candidates []*candidate
	healthy    map[string]int // the messages of the healthy run
	tries      map[group]*int
	seen       map[followUp]bool
	popped     int
}

// anyFault stands for any fault, or none, before that of a group.
var anyFault = new(kind)

// group is the plans whose last fault is at a line, and after another fault or none. Without a line, it is all with that last fault.
type group struct {
	after, fault *kind
	line         string
}

// followUp is a fault in the recovery from a group of plans.
type followUp struct {
	after group
	placement
}

type candidate struct {
	plan Plan
	rank int // among the points of its line
	// These count the runs with its last fault: all, those at its line, and of these the ones that have followed the same fault.
	kindTries, lineTries, groupTries *int
}

// Extend adds the plans that have one more fault than a run that has ended. The healthy run comes first.
func (q *Queue) Extend(plan Plan, result Result) {
	var previous group
	if len(plan) == 0 {
		q.healthy = result.Totals
		q.tries = map[group]*int{}
		q.Added = map[Entry]int{}
		q.Removed = map[Entry]int{}
		q.seen = map[followUp]bool{}
	} else {
		previous = lastAlone(plan)
	}
	if len(plan) >= q.Faults {
		return
	}

	ranks := rankOffers(result.Offers)
	for i, o := range result.Offers {
		for _, p := range o.Faults {
			if len(plan) == 0 || q.admitFollowUp(previous, o, p) {
				q.push(plan, p, o.Line, ranks[i])
			}
		}
	}
}

// lastAlone returns the group of the plans that have only the last fault of a plan, at the same line.
func lastAlone(plan Plan) group { return group{fault: plan.last(), line: plan.end().line()} }

// rankOffers orders the points of each line: its first, its last before Settle, and then the first of each key, the second, and so on. So a
// loop that sets up a test does not use up the runs.
func rankOffers(offers []offer) []int {
	first := map[string]int{}
	last := map[string]int{}
	ranks := make([]int, len(offers))
	for i, o := range offers {
		ranks[i] = 1 + o.N
		if _, ok := first[o.Line]; !ok {
			first[o.Line] = i
		}
		if !o.Settling {
			last[o.Line] = i
		}
	}

	for _, i := range last {
		ranks[i] = 1
	}
	for _, i := range first {
		ranks[i] = 0
	}
	return ranks
}

// admitFollowUp reports whether a fault hits the recovery in a run, and no similar run has offered it.
func (q *Queue) admitFollowUp(after group, o offer, p placement) bool {
	previous := after.fault
	if p.fault.name == previous.sequel && o.Line == after.line {
		return o.N == 1 && q.isNew(followUp{after, p})
	}

	again := p.fault == previous && previous.isIncident() // code may recover only once
	if o.N > recoveryDepth || !again && !p.fault.hitsRecovery {
		return false
	}

	isExtra := o.Total > q.healthy[o.Source]
	isRetry := previous.fails() && o.Line == after.line
	if !isExtra && !isRetry && !previous.isIncident() {
		return false
	}
	return q.isNew(followUp{after, p})
}

func (q *Queue) isNew(key followUp) bool {
	isNew := !q.seen[key]
	q.seen[key] = true
	return isNew
}

func (q *Queue) push(plan Plan, p placement, line string, rank int) {
	if e, ok := firstMatch(q.Filter.With, p); ok {
		q.Added[e]++
	}
	if e, ok := firstMatch(q.Filter.Without, p); ok {
		q.Removed[e]++
		return
	}
	longer := append(slices.Clip(plan), p)
	if q.leaveOutIfFailed(longer) {
		return
	}

	q.candidates = append(q.candidates, &candidate{
		plan:       longer,
		rank:       rank,
		kindTries:  q.counter(group{fault: p.fault}),
		lineTries:  q.counter(group{after: anyFault, fault: p.fault, line: line}),
		groupTries: q.counter(group{after: plan.last(), fault: p.fault, line: line}),
	})
}

func (q *Queue) counter(g group) *int {
	if q.tries[g] == nil {
		q.tries[g] = new(int)
	}
	return q.tries[g]
}

// Pop removes the next plan. It returns false if there is none, or no run is left.
func (q *Queue) Pop() (Plan, bool) {
	next := q.pop()
	if next == nil {
		return nil, false
	}
	return next.plan, true
}

// Peek returns the next n plans, unless a run adds a better one.
func (q *Queue) Peek(n int) (plans []Plan) {
	guess := *q
	guess.candidates = slices.Clone(q.candidates)
	for range n {
		next := guess.pop()
		if next == nil {
			break
		}
		defer next.addTries(-1) // the copy shares the counters
		plans = append(plans, next.plan)
	}
	return plans
}

func (q *Queue) pop() *candidate {
	if len(q.candidates) == 0 || q.popped == q.Runs {
		return nil
	}
	due := q.due()
	q.popped++
	next := slices.MinFunc(due, func(a, b *candidate) int { return slices.Compare(q.cost(a), q.cost(b)) })
	q.candidates = slices.DeleteFunc(q.candidates, func(c *candidate) bool { return c == next })
	next.addTries(1)
	return next
}

func (c *candidate) addTries(n int) {
	*c.kindTries += n
	*c.lineTries += n
	*c.groupTries += n
}

// due returns the candidates for the next run. The last runs, up to half of all, go to the plans with one fault if that completes them.
func (q *Queue) due() []*candidate {
	single, _ := q.Left()
	if single != q.Runs-q.popped || single > q.Runs/2 {
		return q.candidates
	}
	return slices.DeleteFunc(slices.Clone(q.candidates), func(c *candidate) bool { return len(c.plan) > 1 })
}

// cost returns what orders the candidates, the most important first.
func (q *Queue) cost(c *candidate) []int {
	novelty := len(kinds)
	if *c.kindTries == 0 {
		novelty = slices.Index(kinds, c.plan.last())
	}
	return []int{novelty, q.round(c), len(c.plan), *c.lineTries, *c.kindTries, c.rank}
}

// round returns the pass over all groups in which a candidate is due.
func (q *Queue) round(c *candidate) int {
	if len(c.plan) == 1 {
		if q.popped%recoveryShare == 0 && *c.kindTries > 0 {
			return *c.groupTries + recoveryRound + q.popped // after every plan with several faults
		}
		if c.plan.last().name == lostResponse && *c.groupTries == 0 {
			return -1
		}
		if q.FavorRefusals && c.plan.last().refuses {
			return *c.groupTries/2 - 1
		}
		return *c.groupTries
	}

	if c.plan[len(c.plan)-2].fault.sequel == c.plan.last().name {
		return *c.groupTries
	}
	round := recoveryRound + *c.groupTries
	if !c.plan.last().fails() { // a recovery mishandles an error more often than a delay
		round++
	}
	return round
}

// Left counts the plans that have not run: those with one fault, and those with several.
func (q *Queue) Left() (single, several int) {
	for _, c := range q.candidates {
		if len(c.plan) == 1 {
			single++
		} else {
			several++
		}
	}
	return single, several
}

// Untried returns the names of the faults that have a plan, but have had no run.
func (q *Queue) Untried() (names []string) {
	for _, k := range kinds {
		if tries := q.tries[group{fault: k}]; tries != nil && *tries == 0 {
			names = append(names, k.name)
		}
	}
	return names
}
