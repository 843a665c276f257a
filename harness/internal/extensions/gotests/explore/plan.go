// Package explore runs callers under each order of their requests to etcd, and each fault at one of them. It is the bounded search of CHESS
// (Musuvathi and Qadeer, 2007), with requests as the steps.
//
//	caller A ──► clientv3 ──► gate ─┐                       Queue ──► Plan ──► Run
//	caller B ──► clientv3 ──► gate ─┴─ one at a time ─► etcd  ▲                 │
//	                                                          └─ other choices ─┘
//
// By default a caller continues until it returns or waits, and etcd serves each request. A plan lists the deviations from that. Each choice
// that a run passes after its last deviation gives a plan with one more.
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
	// Choice is a [Fault], or says who goes next: the caller "B", its second waiting request "B2", or its delayed write "B-late". With
	// "B-first", B starts before the others, and with "C-start2", C starts second.
	Choice string

	history  uint64   // the hash of the steps before it, in the run that found it; zero if unknown
	requests []string // those of that run; nil if unknown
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
		step, _ := strconv.Atoi(match[2]) // digits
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
	// Deviations and Faults bound each plan. Runs is how many more plans Pop may return.
	Deviations, Faults, Runs int
	// Cut is how many deviations the simplest plan has that was dropped because of Runs. Zero: none was.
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
