// Package explore runs concurrent functions, called callers, under different orders of their requests to etcd, and with faults on those
// requests. It is the bounded search of CHESS (Musuvathi and Qadeer, 2007), with requests as the steps. Begin reading at [Run.Race].
//
//	caller A ──► clientv3 ──► gate ─┐                       Queue ──► Plan ──► Run
//	caller B ──► clientv3 ──► gate ─┴─ one at a time ─► etcd  ▲                 │
//	                                                          └─ other choices ─┘
//
// By default, a caller keeps running until it returns or blocks, and etcd serves each request. A [Plan] lists the deviations from that
// default. Each choice that a run encounters after its last deviation yields a new plan with one more deviation.
package explore

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// Deviation is a choice other than the default.
type Deviation struct {
	// Step counts from 1.
	Step int
	// Choice is a [Fault], or names the request that goes next: "B" for caller B's request, "B2" for its second waiting request, or
	// "B-late" for its delayed write. It can also set the order of starts: with "B-first", B starts before the others, and with "C-start2",
	// C starts second.
	Choice string

	history  uint64   // the hash of the earlier steps, in the run that found it; zero if unknown
	requests []string // the requests of the run that found it; nil if unknown
}

func (d Deviation) isFault() bool { return slices.Contains(allFaults, Fault(d.Choice)) }

// Plan is the deviations of a run, in order.
type Plan []Deviation

// String returns the plan as the name of a subtest, such as "B@2,lost@3".
func (p Plan) String() string {
	var words []string
	for _, d := range p {
		words = append(words, fmt.Sprintf("%s@%d", d.Choice, d.Step))
	}
	return cmp.Or(strings.Join(words, ","), emptyPlan)
}

const emptyPlan = "in-order"

var deviationRE = regexp.MustCompile(`^([\w-]+)@(\d{1,9})$`)

// ParsePlan reads what String returns. It returns false for any other text.
func ParsePlan(text string) (p Plan, ok bool) {
	if text == emptyPlan {
		return nil, true
	}
	for word := range strings.SplitSeq(text, ",") {
		match := deviationRE.FindStringSubmatch(word)
		if match == nil {
			return nil, false
		}
		step, _ := strconv.Atoi(match[2]) // cannot fail, since the pattern allows only up to 9 digits
		p = append(p, Deviation{Step: step, Choice: match[1]})
	}
	return p, true
}

// Faults counts the deviations that are faults.
func (p Plan) Faults() (n int) {
	for _, d := range p {
		if d.isFault() {
			n++
		}
	}
	return n
}

// Has reports whether a fault is among the deviations.
func (p Plan) Has(f Fault) bool {
	return slices.ContainsFunc(p, func(d Deviation) bool { return Fault(d.Choice) == f })
}

func (p Plan) isSimplerThan(other Plan) bool {
	return cmp.Or(len(p)-len(other), p.Faults()-other.Faults()) < 0
}

// Queue holds the plans that have yet to run, the simplest first.
type Queue struct {
	// Deviations and Faults are the most that one plan may have. Runs is how many more plans Pop may return.
	Deviations, Faults, Runs int
	// Cut is the number of deviations in the simplest plan that was dropped because of Runs, or zero if no plan was dropped.
	Cut int

	plans []Plan
}

// Push adds a plan, unless it exceeds a bound.
func (q *Queue) Push(p Plan) {
	if len(p) > q.Deviations || p.Faults() > q.Faults {
		return
	}
	at := sort.Search(len(q.plans), func(i int) bool { return p.isSimplerThan(q.plans[i]) })
	q.plans = slices.Insert(q.plans, at, p)
	if len(q.plans) > q.Runs {
		if dropped := len(q.plans[q.Runs]); q.Cut == 0 || dropped < q.Cut {
			q.Cut = dropped
		}
		q.plans = q.plans[:q.Runs]
	}
}

// Pop removes the simplest plan. It returns false if there is none.
func (q *Queue) Pop() (Plan, bool) {
	if len(q.plans) == 0 {
		return nil, false
	}
	p := q.plans[0]
	q.plans = q.plans[1:]
	q.Runs--
	return p, true
}
