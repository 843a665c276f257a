package chaos

import (
	"cmp"
	"slices"
)

// Failure is a group of plans that most likely fail for the same reason, because their last faults belong to the same family.
type Failure struct {
	// Plan is the plan with the fewest faults that has failed in this group.
	Plan Plan
	// LeftOut counts the plans of this group that will not run.
	LeftOut int
	// Entries are the filter entries with which Options.Without would leave out the whole group.
	Entries []Entry

	onlyRefused bool // Plan ends with a refusal, and no other plan as simple has failed
}

// family returns a key that is equal for faults that tend to reveal the same bug, such as "outage". For a fault on a single message, the
// key includes the line of code, as in "error@Put:shop.go:12".
func (p placement) family() string {
	family := cmp.Or(p.fault.family, p.fault.name)
	if p.fault.isIncident() {
		return family
	}
	return family + "@" + p.line()
}

// Has reports whether plan belongs to the group. The plan must not be empty.
func (f *Failure) Has(plan Plan) bool { return f.Plan.end().family() == plan.end().family() }

// cover adds to f.Entries the narrowest entry that leaves out p's fault in this group. For an incident that is the whole kind of fault, and
// otherwise the kind at one method in one file.
func (f *Failure) cover(p placement) {
	e := Entry{fault: p.fault}
	if !p.fault.isIncident() {
		method, files := p.place()
		e.method = method
		e.file = files[0]
	}
	if !slices.Contains(f.Entries, e) {
		f.Entries = append(f.Entries, e)
	}
}

// hides reports whether a plan of the group is not worth running, because it is no simpler than the plan that has failed. As an exception,
// a lost response is still tried after a refusal has failed: etcd applies the write in one case and not in the other, so the two can reveal
// different bugs.
func (f *Failure) hides(plan Plan) bool {
	if f.onlyRefused && plan.last().name == lostResponse {
		return len(plan) > len(f.Plan)
	}
	return len(plan) >= len(f.Plan)
}

// Fail records that a non-empty plan has failed, and returns its group. From then on, the queue leaves out the plans of that group that are
// no simpler; see Failure.hides.
func (q *Queue) Fail(plan Plan) *Failure {
	f := q.failureOf(plan)
	if f == nil {
		f = new(Failure)
		q.Failures = append(q.Failures, f)
	}
	isSimplest := f.Plan == nil || len(plan) < len(f.Plan)
	if isSimplest {
		f.Plan = plan
	}
	f.onlyRefused = isSimplest && plan.last().refuses
	f.cover(plan.end())
	q.candidates = slices.DeleteFunc(q.candidates, func(c *candidate) bool { return q.leaveOutIfFailed(c.plan) })
	return f
}

func (q *Queue) failureOf(plan Plan) *Failure {
	for _, f := range q.Failures {
		if f.Has(plan) {
			return f
		}
	}
	return nil
}

// leaveOutIfFailed reports whether a plan can be left out because a similar one has failed. If so, it counts the plan in that failure's
// group.
func (q *Queue) leaveOutIfFailed(plan Plan) bool {
	f := q.failureOf(plan)
	if f == nil || !f.hides(plan) {
		return false
	}
	f.LeftOut++
	f.cover(plan.end())
	return true
}

// PopSimpler removes and returns a queued plan that has only the last fault of the given plan, at the same line of code. It returns false
// if there is none. Such a plan does not count toward q.Runs.
func (q *Queue) PopSimpler(plan Plan) (Plan, bool) {
	alone := q.tries[lastAlone(plan)]
	i := slices.IndexFunc(q.candidates, func(c *candidate) bool { return c.groupTries == alone })
	if i < 0 {
		return nil, false
	}
	simpler := q.candidates[i].plan
	q.candidates = slices.Delete(q.candidates, i, i+1)
	return simpler, true
}
