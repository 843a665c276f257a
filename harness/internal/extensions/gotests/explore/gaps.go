package explore

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// Gap is something in a run that no plan can change.
type Gap int

// The gaps, in the order of a summary.
const (
	TooLong     Gap = iota // a request came after the steps that are explored
	Mutex                  // a goroutine waited for one
	Handover               // a caller woke another, and not through etcd
	NoCaller               // a request during a race had no caller
	AfterRace              // a worker made a request after the race
	KeyOrder               // a step had the key that another step had in the run that found the plan
	NewKey                 // a step had a key that that run did not have
	Unreachable            // a request reached no cluster
)

// Gaps returns those of the run so far, each with one request and its line. That is empty for a mutex while no request waited.
func (r *Run) Gaps() map[Gap]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	gaps := maps.Clone(r.gaps)
	if _, ok := gaps[Mutex]; ok {
		delete(gaps, Handover)
	}
	return gaps
}

// noteGap records a gap, with the first of the calls as its example. The caller holds r.mu.
func (r *Run) noteGap(gap Gap, calls ...*call) {
	if r.finished || r.gaps[gap] != "" {
		return
	}

	example := ""
	if len(calls) > 0 {
		example = calls[0].String()
		if site := calls[0].site(); site != "" {
			example += " at " + site
		}
	}
	r.gaps[gap] = example
}

// Finish marks the end of the test's body. The requests of its cleanup are no gaps.
func (r *Run) Finish() {
	r.locked(func() { r.finished = true })
}

// unorderedGap returns the gap for a request that is no step, from a goroutine with this label. It returns false for the test's setup and
// assertions, and for a dead caller. The caller holds r.mu.
func (r *Run) unorderedGap(label string) (Gap, bool) {
	if c := r.callers[label]; c != nil {
		return AfterRace, c.race != r.race && !c.isDead()
	}
	if r.race != nil {
		return NoCaller, true
	}
	return AfterRace, len(r.callers) > 0 && label != bodyLabel
}

// noteUnordered records a request of the calling goroutine that is no step. It ignores renewals, and what clientv3 sends by itself. The
// caller holds r.mu.
func (r *Run) noteUnordered(c *call) {
	gap, ok := r.unorderedGap(goroutine.Label(callerLabel))
	if !ok || c.isRenewal() || r.gaps[gap] != "" {
		return
	}
	if !isClientGoroutine() {
		r.noteGap(gap, c)
	}
}

// noteUnorderedWatch records a watch of clientv3 if it is no step. It ignores one that clientv3 resumes, for which no goroutine waits. The
// caller holds r.mu.
func (r *Run) noteUnorderedWatch(c *call, w *watcher) {
	if w.conn != nil { // it was announced
		if gap, ok := r.unorderedGap(w.label); ok {
			c.site = w.site
			r.noteGap(gap, c)
		}
		return
	}
	if c.caller != nil || len(r.callers) == 0 {
		return
	}
	if r.Deviates() && goroutine.Crowded() { // a dump in each run would cost too much
		return
	}

	for _, g := range goroutine.InBubble(goroutine.Current().Bubble) {
		if gap, ok := r.unorderedGap(g.Label(callerLabel)); ok && g.Calls(WatchFunction) {
			c.site = func() string { return goroutine.Site(g.Frames) }
			r.noteGap(gap, c)
		}
	}
}

// noteHandover records a request that another caller's step has set off, although etcd has answered nothing else. The caller holds r.mu.
func (r *Run) noteHandover(c *call) {
	step := r.quietStep
	if step == nil || step.caller == c.caller {
		return
	}
	if step.caller.race == r.race && step.at.Equal(time.Now()) {
		r.noteGap(Handover, c)
	}
}

// noteKeys compares a step with the same one in the run that found the plan. The caller holds r.mu.
func (r *Run) noteKeys(c *call) {
	name := c.String()
	for _, l := range r.leases { // the keys of locks and elections end with an ID, which differs between runs
		name = strings.ReplaceAll(name, strconv.FormatInt(l.id, 16), "")
	}
	step := len(r.requests)
	r.requests = append(r.requests, name)
	if len(r.plan) == 0 {
		return
	}

	last := r.plan[len(r.plan)-1]
	repeated := last.Step - 1
	if last.isFault() {
		repeated++
	}
	switch {
	case step >= min(repeated, len(last.requests)) || last.requests[step] == name:
	case slices.Contains(last.requests, name):
		r.noteGap(KeyOrder, c)
	default:
		r.noteGap(NewKey, c)
	}
}

// noteReach records whether a request that was sent has reached a cluster. The caller holds r.mu.
func (r *Run) noteReach(c *call, err error) {
	answered := err == nil && c.response != nil
	if answered || c.isConnected() {
		r.reached = true
	} else if err != nil && c.conn.GetState() != connectivity.Shutdown {
		r.noteGap(Unreachable, c)
	}
}

// isConnected reports whether a call's client has a connection to a cluster, or lacks it only because of the test's own fault.
func (c *call) isConnected() bool {
	env := c.caller.race.Env
	if !env.IsCluster(c.conn) {
		return false
	}
	return c.conn.GetState() == connectivity.Ready || env.HasInjected()
}

// Reached reports whether a caller's client has reached a cluster.
func (r *Run) Reached() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reached
}
