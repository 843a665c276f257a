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

// Gap is a limit to the search's coverage: something that happened in a run, and whose order or outcome no plan can control.
type Gap int

// The kinds of gap, in the order in which a summary lists them.
const (
	TooLong     Gap = iota // a request came after the last step that is explored
	Mutex                  // a goroutine blocked on a mutex
	Handover               // a caller woke another caller without going through etcd
	NoCaller               // a request during a race came from no caller's goroutine
	AfterRace              // a background goroutine made a request after the race
	KeyOrder               // keys came in a different order than in the run that found the plan
	NewKey                 // a step used a key that the run that found the plan did not use
	Unreachable            // a request reached no cluster
	WorkerWrite            // a request with the gap NoCaller or AfterRace was a write
	ExcessWrite            // a request with the gap TooLong was a write, and another caller's request could have come first
)

// Gaps returns the gaps found so far, each with an example request and its source line. The example is empty for a [Mutex] gap during which
// no request was waiting.
func (r *Run) Gaps() map[Gap]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	gaps := maps.Clone(r.gaps)
	if _, ok := gaps[Mutex]; ok {
		delete(gaps, Handover)
	}
	return gaps
}

// noteGap records a gap, with the first of the calls as its example. r.mu must be held.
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

// Finish marks the end of the test's body. Later requests come from the test's cleanup, and are not reported as gaps.
func (r *Run) Finish() {
	r.locked(func() { r.finished = true })
}

// unorderedGap returns the gap to report for a request that the race does not schedule, from a goroutine with the given label. It returns
// false for the test's own setup and assertions, and for a killed caller. r.mu must be held.
func (r *Run) unorderedGap(label string) (Gap, bool) {
	if c := r.callers[label]; c != nil {
		return AfterRace, c.race != r.race && !c.isDead()
	}
	if r.race != nil {
		return NoCaller, true
	}
	return AfterRace, len(r.callers) > 0 && label != bodyLabel
}

// noteUnordered records a gap for a request of the current goroutine that the race does not schedule. It ignores lease renewals, and
// requests that clientv3 sends on its own. r.mu must be held.
func (r *Run) noteUnordered(c *call) {
	gap, ok := r.unorderedGap(goroutine.Label(callerLabel))
	if !ok || c.isRenewal() || isClientGoroutine() {
		return
	}
	r.noteGap(gap, c)
	if c.isWrite() {
		r.noteGap(WorkerWrite, c)
	}
}

// noteExcess records the gaps for a step after the last one that is explored. If no other caller has a request waiting, as when the last
// caller polls for a lease to expire, a write has only one possible order. r.mu must be held.
func (r *Run) noteExcess(c *call) {
	r.noteGap(TooLong, c)
	isOfOtherCaller := func(other *call) bool { return other.caller != c.caller }
	if c.isWrite() && slices.ContainsFunc(c.caller.race.waiting, isOfOtherCaller) {
		r.noteGap(ExcessWrite, c)
	}
}

// noteUnorderedWatch records a gap for a clientv3 watch that the race does not schedule. It ignores a watch that clientv3 resumes on its
// own, which it recognizes because no goroutine is blocked in Watch. r.mu must be held.
func (r *Run) noteUnorderedWatch(c *call, w *watcher) {
	if w.conn != nil { // followedWatcher has recorded who called Watch
		if gap, ok := r.unorderedGap(w.label); ok {
			c.site = w.site
			r.noteGap(gap, c)
		}
		return
	}
	if c.caller != nil || len(r.callers) == 0 {
		return
	}
	if r.Deviates() && goroutine.Crowded() { // a dump of many goroutines is too slow to take in every run
		return
	}

	for _, g := range goroutine.InBubble(goroutine.Current().Bubble) {
		if gap, ok := r.unorderedGap(g.Label(callerLabel)); ok && g.Calls(WatchFunction) {
			c.site = func() string { return goroutine.Site(g.Frames) }
			r.noteGap(gap, c)
		}
	}
}

// noteHandover records a [Handover] gap if c was sent right after another caller's step, although etcd has delivered nothing to c's caller
// and no time has passed. The other caller must then have woken it directly. r.mu must be held.
func (r *Run) noteHandover(c *call) {
	step := r.quietStep
	if step == nil || step.caller == c.caller {
		return
	}
	if step.caller.race == r.race && step.at.Equal(time.Now()) {
		r.noteGap(Handover, c)
	}
}

// noteKeys records a gap if a step has different keys than the same step had in the run that found the plan. r.mu must be held.
func (r *Run) noteKeys(c *call) {
	name := c.String()
	// Remove lease IDs from the name. The keys of locks and elections end with one, and it differs between runs.
	for _, l := range r.leases {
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

// noteReach records whether a request that was sent has reached a cluster. r.mu must be held.
func (r *Run) noteReach(c *call, err error) {
	answered := err == nil && c.response != nil
	if answered || c.isConnected() {
		r.reached = true
	} else if err != nil && c.conn.GetState() != connectivity.Shutdown {
		r.noteGap(Unreachable, c)
	}
}

// isConnected reports whether the call's client is connected to a test cluster. A broken connection counts too if the test has injected a
// fault of its own.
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
