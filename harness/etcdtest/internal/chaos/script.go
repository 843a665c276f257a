package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// This file has what the tests of package contract need beyond those of a user.

// script is what a run records for that package.
type script struct {
	faults        []string // all that have begun, planned or not
	waived        []string
	requestFailed bool
	batched       bool
	problem       Problem
	skip          string
	violations    []Violation
	remarks       []Remark
	profile       Profile
	exposures     []*exposure

	turns      *turns // nil until Interleave
	afterPages []func()
	outlasts   time.Duration // the TTL that outages must outlast
}

// exposure is the time in which a fault has reached a client, or all if the number is zero.
type exposure struct {
	period
	number int
}

// expose notes that a fault reaches a client, or all, until end is called.
func (r *Run) expose(number int) (end func()) {
	r.NoteTrigger(Faulted)
	e := &exposure{period{from: time.Now()}, number}
	r.locked(func() { r.script.exposures = append(r.script.exposures, e) })
	return func() { r.locked(func() { e.to = time.Now() }) }
}

// LastFault returns when a fault has last reached a client. That is now while one is in force, and zero if there was none.
func (r *Run) LastFault(number int) (last time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.script.exposures {
		if e.number == 0 || e.number == number {
			last = later(last, cmp.Or(e.to, time.Now()))
		}
	}
	return last
}

// Outlast makes outages longer than a TTL. It is called before the first request.
func (r *Run) Outlast(ttl time.Duration) { r.script.outlasts = ttl }

func (r *Run) outageTime() time.Duration { return max(OutageTime, r.script.outlasts+10*time.Second) }

// History is what has happened in a run so far.
type History struct {
	// Faults has the name of each fault that has begun, planned or scripted.
	Faults        []string
	LeaseLost     bool
	RequestFailed bool
	// LeaseRanOut is true if one was neither renewed nor revoked in time.
	LeaseRanOut bool
	// Batched is true if a watch has had several events in one response.
	Batched bool
}

// History returns what has happened so far.
func (r *Run) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	s := &r.script
	return History{
		Faults: slices.Clone(s.faults), LeaseLost: r.leases.lost, LeaseRanOut: r.leases.ranOut,
		RequestFailed: s.requestFailed, Batched: s.batched,
	}
}

// Script begins an incident that is not in the plan, once no other is in force. It lasts until end is called, unless it takes no time.
// number is the client that it hits, if it hits only one. It returns false if the test leaves the fault out, or it has no lease to hit.
func (r *Run) Script(name string, c *harness.Cluster, number int) (end func(), ok bool) {
	return r.beginScripted(&incident{run: r, kind: kindNamed(name), client: client{c, number}})
}

// ScriptOn is Script for a fault on a member. If that is nil, the fault chooses one as usual.
func (r *Run) ScriptOn(name string, c *harness.Cluster, m *harness.Member) (end func(), ok bool) {
	return r.beginScripted(&incident{run: r, kind: kindNamed(name), client: client{cluster: c}, member: m})
}

func (r *Run) beginScripted(i *incident) (end func(), ok bool) {
	if r.shared.Filter.Removes(i.kind.name) {
		r.locked(func() { r.script.waived = append(r.script.waived, i.kind.name) })
		return func() {}, false
	}
	for r.isRedialing() || !r.tryReserve(i) {
		time.Sleep(pollInterval)
	}
	if i.kind.needs&leased != 0 && !hasLeasedKey(i.cluster) {
		r.locked(func() { r.incident = nil })
		return func() {}, false
	}

	r.locked(func() { r.script.faults = append(r.script.faults, i.kind.name) })
	ctx, cancel := context.WithCancel(r.ctx)
	i.until = ctx.Done()
	r.background.Add(1)
	i.start()
	return func() {
		cancel()
		for i.isInForce() {
			time.Sleep(time.Millisecond)
		}
	}, true
}

func (r *Run) tryReserve(i *incident) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.incident = cmp.Or(r.incident, i)
	return r.incident == i
}

// Note adds a line to the story. number is that of a client, or zero for the test.
func (r *Run) Note(number int, what, result string) {
	r.note(&event{who: client{number: number}.String(), what: what, result: fmt.Sprintf("%.70s", result)})
}

// NoteProblem records how a promise is broken, unless an earlier call has, and ends the story.
func (r *Run) NoteProblem(problem Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	r.record(&event{who: "test", what: "the promise is broken"})
	if !r.clock.finished && r.script.problem.Text == "" {
		r.script.problem = problem
	}
}

// NoteViolation records how another promise is broken, once for each check. The story goes on.
func (r *Run) NoteViolation(promise string, problem Problem) {
	isSame := func(v Violation) bool { return v.Promise == promise && v.Problem.Check == problem.Check }
	isNew := false
	r.locked(func() {
		r.expireLeases()
		isNew = !r.storyHasEnded() && !slices.ContainsFunc(r.script.violations, isSame)
	})
	if !isNew {
		return
	}

	r.note(&event{who: "test", what: promise + " is broken"})
	v := Violation{Promise: promise, Problem: problem, Story: r.Story()}
	r.locked(func() { r.script.violations = append(r.script.violations, v) })
}

// NoteRemark records a remark, unless the story has ended.
func (r *Run) NoteRemark(remark Remark) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.storyHasEnded() && !slices.Contains(r.script.remarks, remark) {
		r.script.remarks = append(r.script.remarks, remark)
	}
}

// NoteProfile records the result of a survey.
func (r *Run) NoteProfile(p Profile) { r.locked(func() { r.script.profile = p }) }

// NoteSkip records why the run cannot test its promise.
func (r *Run) NoteSkip(why string) { r.locked(func() { r.script.skip = why }) }

// Flood returns the request that has flooded etcd, or "".
func (r *Run) Flood() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.traffic.flood
}
