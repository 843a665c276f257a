package chaos

import (
	"cmp"
	"slices"
)

// Failure is a group of plans that most likely fail for one cause, since their last faults are of one family.
type Failure struct {
	// Plan is the simplest of them that has failed.
	Plan Plan
	// LeftOut counts those that will not run.
	LeftOut int
	// Entries select them all.
	Entries []Entry

	onlyRefused bool // Plan ends with a refusal, and no other plan as simple has failed
}

// family returns what the faults that tend to show one bug have in common. For a fault on a message, that includes its line.
func (p placement) family() string {
	family := cmp.Or(p.fault.family, p.fault.name)
	if p.fault.isIncident() {
		return family
	}
	return family + "@" + p.line()
}

// Has reports whether a plan with a fault belongs to the group.
func (f *Failure) Has(plan Plan) bool { return f.Plan.end().family() == plan.end().family() }

// cover adds the narrowest entry that selects a fault wherever its family has it.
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

// hides reports whether a plan of the group would most likely show nothing new. A lost write is applied and a refused one is not, so they
// can be different bugs.
func (f *Failure) hides(plan Plan) bool {
	if f.onlyRefused && plan.last().name == lostResponse {
		return len(plan) > len(f.Plan)
	}
	return len(plan) >= len(f.Plan)
}

// Fail notes that a plan with a fault has failed, and returns its group. From then on, only simpler plans of that group run, and after a
// refusal the lost responses, until one fails too.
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

// leaveOutIfFailed counts a plan for its group and returns true, if a failure of that group hides it.
func (q *Queue) leaveOutIfFailed(plan Plan) bool {
	f := q.failureOf(plan)
	if f == nil || !f.hides(plan) {
		return false
	}
	f.LeftOut++
	f.cover(plan.end())
	return true
}

// PopSimpler removes a plan that has only the last of a plan's several faults, at the same line. It does not count toward Runs.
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
