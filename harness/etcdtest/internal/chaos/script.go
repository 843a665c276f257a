package chaos

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/connectivity"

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
}

// History is what has happened in a run so far.
type History struct {
	// Faults has the name of each fault that has begun, planned or scripted.
	Faults        []string
	LeaseLost     bool
	RequestFailed bool
	// Batched is true if a watch has had several events in one response.
	Batched bool
}

// History returns what has happened so far.
func (r *Run) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	s := &r.script
	return History{Faults: slices.Clone(s.faults), LeaseLost: r.leases.lost, RequestFailed: s.requestFailed, Batched: s.batched}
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

// NoteSkip records why the run cannot test its promise.
func (r *Run) NoteSkip(why string) { r.locked(func() { r.script.skip = why }) }

// Flood returns the request that has flooded etcd, or "".
func (r *Run) Flood() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.traffic.flood
}

// openWatches returns their requests. A closed connection has none, even if its frozen client has not noticed. The caller holds r.mu.
func (r *Run) openWatches() (all []*message) {
	for _, w := range r.watchStreams {
		if w.conn.GetState() != connectivity.Shutdown {
			all = slices.AppendSeq(all, maps.Values(w.watches))
		}
	}
	return all
}

// WatchedKeys returns the first key of each open watch.
func (r *Run) WatchedKeys() (keys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.openWatches() {
		keys = append(keys, cmp.Or(m.request.Keys.Key, "\x00"))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Activity returns an error if a watch is open, or if a client has used keys or leases since a time.
func (r *Run) Activity(since time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if open := r.openWatches(); len(open) > 0 {
		return fmt.Errorf("its %s is still open", open[0])
	}
	if m := r.traffic.lastUse; m != nil && m.event.at >= since.Sub(r.began) {
		return fmt.Errorf("it still sends %s", m)
	}
	return nil
}
