package explore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

const (
	maxCallers = 26 // callers are named A to Z
	// callerLabel is the profiler label of a caller's goroutines. Its value is the caller's name and a number, such as "A0".
	callerLabel = "etcdtest"
	// bodyLabel is the value of callerLabel for the test's body after a race, and for the goroutines that it starts from then on.
	bodyLabel = "0"
	// stepFactor limits the length of a run. After stepFactor times maxSteps steps, the race fails as hung.
	stepFactor = 50
)

// ErrExited means that a caller has ended its goroutine, as a failed require does.
var ErrExited = errors.New("a caller called runtime.Goexit")

// Env is what a race needs from the test that runs it.
type Env struct {
	Bubble goroutine.Bubble
	// Deadline is when all callers must have returned.
	Deadline time.Time
	// Connect returns a separate connection to the same cluster as like. Faults use it, since the caller may have closed its own
	// connection.
	Connect func(like *grpc.ClientConn) *grpc.ClientConn
	// IsCluster reports whether a connection has the endpoint of a cluster.
	IsCluster func(*grpc.ClientConn) bool
	// HasInjected reports whether the test has injected a fault itself.
	HasInjected func() bool
	// Revoke revokes a lease in the cluster that conn leads to, without needing to log in. It is not an error if the lease is already gone.
	Revoke func(conn *grpc.ClientConn, lease int64) error
}

// race is the state of one call of [Run.Race]. It acts as the scheduler of the callers' requests.
type race struct {
	Env
	run     *Run
	began   time.Time
	callers []*caller
	changed chan struct{} // signaled when a request arrives or a caller returns

	clockStopped  chan struct{} // see awaitDeadline
	earlierLeases []lease       // the leases that existed before the race

	waiting []*call
	current int // the index of the caller whose turn it is
	turn    int // how many consecutive steps the current caller has had
	err     error
}

// caller is one of the functions passed to [Run.Race], together with the goroutines that it starts.
type caller struct {
	race  *race
	index int
	name  string

	conns    map[*grpc.ClientConn]bool // the connections on which it has sent requests
	leases   []lease                   // the leases that it has granted or used
	returned bool
	diedAt   time.Time
	dropped  int // the number of its requests since it was killed
}

func (c *caller) isDead() bool { return !c.diedAt.IsZero() }

func (c *caller) hasNoRequest() bool {
	return !slices.ContainsFunc(c.race.waiting, func(waiting *call) bool { return waiting.caller == c })
}

// Race calls each function in its own goroutine, and lets their requests through one at a time until all have returned. It returns an error
// if a function hangs, panics or exits its goroutine. It must be called in a synctest bubble.
func (r *Run) Race(env Env, functions []func()) error {
	race, err := r.newRace(env, len(functions))
	if err != nil {
		return err
	}
	defer race.end()
	defer setLabel(bodyLabel)

	race.start(functions)
	for {
		race.pause(race.stepTime())
		if over, err := race.isOver(); over {
			return err
		}
		if !race.step() {
			race.awaitChange()
		}
	}
}

func (r *Run) newRace(env Env, callers int) (*race, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.race != nil {
		return nil, errors.New("another Race has not returned: pass all callers to one")
	}
	if callers < 1 || callers > maxCallers {
		return nil, fmt.Errorf("a Race has %d callers: want 1 to %d", callers, maxCallers)
	}

	r.race = &race{Env: env, run: r, began: time.Now(), changed: make(chan struct{}, 1), earlierLeases: slices.Clone(r.leases)}
	r.race.clockStopped = make(chan struct{})
	for i := range callers {
		c := &caller{race: r.race, index: i, name: string(rune('A' + i)), conns: map[*grpc.ClientConn]bool{}}
		r.race.callers = append(r.race.callers, c)
	}
	return r.race, nil
}

// start starts the callers one after another, and lets each run up to its first request. If one does not get that far, an earlier caller
// may hold a mutex that it needs. The order of the starts then matters, so other orders are offered to later runs.
func (r *race) start(functions []func()) {
	order, choices := r.startOrder()
	for _, c := range order {
		go c.call(functions[c.index])
		r.pause(startTicks * tick)
	}

	r.run.mu.Lock()
	defer r.run.mu.Unlock()
	if slices.ContainsFunc(r.callers, (*caller).hasNoRequest) {
		r.run.cursor.offer(choices[0])
	}

	// The order after the first caller matters only if several callers are blocked.
	blocked := slices.DeleteFunc(order, func(c *caller) bool { return c.returned || !c.hasNoRequest() })
	if len(blocked) > 1 {
		r.run.cursor.offer(slices.Concat(choices[1:]...))
	}
}

// startOrder returns the callers in the order in which the plan starts them. choices lists, for each position in that order after the
// plan's last deviation, the other callers that could start there.
func (r *race) startOrder() (order []*caller, choices [][]string) {
	r.run.mu.Lock()
	defer r.run.mu.Unlock()
	order = slices.Clone(r.callers)
	choices = make([][]string, len(order))
	for place := range order {
		suffix := "-first"
		if place > 0 {
			suffix = fmt.Sprint("-start", place+1)
		}
		for _, c := range order[place+1:] {
			choices[place] = append(choices[place], c.name+suffix)
		}

		if i := r.run.cursor.take(choices[place]); i >= 0 {
			chosen := place + 1 + i
			order = slices.Concat(order[:place], order[chosen:], order[place:chosen])
			clear(choices)
		}
	}

	r.current = order[0].index
	return order, choices
}

func setLabel(value string) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(callerLabel, value)))
}

// call runs the caller's function under its label.
func (c *caller) call(f func()) {
	run := c.race.run
	run.locked(func() {
		label := c.name + strconv.Itoa(len(run.callers))
		run.callers[label] = c
		setLabel(label)
	})

	err := ErrExited
	ending := "stops the test"
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("caller %s panicked: %v\n%s", c.name, p, debug.Stack())
			ending = "panics"
		}
		run.mu.Lock()
		defer run.mu.Unlock()
		if run.race == c.race {
			c.returned = true
			c.race.err = cmp.Or(c.race.err, err)
			run.events = append(run.events, event{at: time.Now(), caller: c, text: ending})
			c.race.notify()
		}
	}()
	f()
	err = nil
	ending = "returns"
}

func (r *race) notify() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// isOver reports whether the race has ended. The error is nil if it ended because every caller that was not killed has returned.
func (r *race) isOver() (bool, error) {
	r.run.mu.Lock()
	defer r.run.mu.Unlock()
	switch {
	case r.err != nil:
		return true, r.err
	case !slices.ContainsFunc(r.callers, (*caller).isAwaited):
		// Keep serving a goroutine that has outlived its caller, but only up to maxSteps, since it may send requests forever.
		hasRequest := slices.ContainsFunc(r.waiting, func(c *call) bool { return !c.late })
		return !hasRequest || r.run.cursor.steps > r.run.maxSteps, nil
	case !time.Now().Before(r.Deadline):
		return true, r.hangError(fmt.Sprintf("%v (Options.Timeout)", time.Since(r.began).Round(time.Second)))
	case r.run.cursor.steps/stepFactor >= r.run.maxSteps:
		return true, r.hangError(fmt.Sprintf("%d requests (%d times Options.Steps)", r.run.cursor.steps, stepFactor))
	}
	return false, nil
}

// end applies the delayed writes, and releases the waiting requests. Later requests are not held back.
func (r *race) end() {
	var left []*call
	r.run.locked(func() {
		left = slices.Clone(r.waiting)
		r.run.race = nil
	})
	for _, c := range left {
		if c.late {
			r.run.locked(func() { r.run.recordStep(c, noFault) })
			r.applyLate(c)
		} else {
			c.fault <- noFault
		}
	}
}
