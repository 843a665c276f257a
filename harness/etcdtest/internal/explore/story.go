package explore

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// event is one line of a run's printed history: either a step, or the end of a caller.
type event struct {
	at     time.Time
	caller *caller
	text   string // how the caller ended; empty for a step

	step  int
	call  *call
	fault Fault
}

// recordStep ends a step. r.mu must be held.
func (r *Run) recordStep(c *call, fault Fault) {
	r.cursor.advance(c.caller.name, c.method)
	step := event{at: time.Now(), caller: c.caller, step: r.cursor.steps, call: c, fault: fault}
	r.events = append(r.events, step)
	r.quietStep = &step

	if r.cursor.steps <= r.maxSteps {
		r.noteKeys(c)
	} else if !c.isRenewal() {
		r.noteExcess(c)
	}
}

// Story returns the steps so far, one per line. If the run has more than maxSteps steps, it leaves out the middle. It shows no values,
// since they may be secret.
func (r *Run) Story() string {
	const lastSteps, longPause = 5, 20 * time.Millisecond
	r.mu.Lock()
	defer r.mu.Unlock()
	shown := r.maxSteps
	if r.cursor.steps > shown { // a caller is most likely in a loop
		shown = maxTurn
		for _, d := range r.plan {
			shown = d.Step + maxTurn
		}
	}

	var rows []string
	for i, e := range r.events {
		if shown < e.step && e.step <= r.cursor.steps-lastSteps {
			if e.step == shown+1 {
				rows = append(rows, fmt.Sprintf("\t\t(%d more steps)\t\t", r.cursor.steps-lastSteps-shown))
			}
			continue
		}
		if pause := e.at.Sub(r.events[max(i-1, 0)].at); pause >= longPause {
			rows = append(rows, fmt.Sprintf("\t\t(%v later)\t\t", pause.Round(10*time.Millisecond)))
		}
		rows = append(rows, e.String())
	}
	return format.Align(rows)
}

// String returns the event's five columns.
func (e event) String() string {
	switch {
	case e.call == nil:
		return fmt.Sprintf("\t%s\t%s\t\t", e.caller.name, e.text)
	case e.fault == Expired:
		return fmt.Sprintf("%d\t%s\t\tFAULT: its leases expire\t", e.step, e.caller.name)
	}
	return fmt.Sprintf("%d\t%s\t%s\t%s\t%s", e.step, e.caller.name, e.call, e.outcome(), e.call.site())
}

func (e event) outcome() string {
	result := cmp.Or(e.call.result, "no response")
	switch {
	case e.fault == Refused && !e.call.isWrite():
		return "FAULT: times out"
	case e.fault == Refused:
		return "FAULT: refused"
	case e.fault == Lost:
		return "FAULT: response lost (" + result + ")"
	case e.fault == Delayed:
		return "FAULT: times out, still on its way"
	case e.fault == Killed:
		return "FAULT: dies before it is sent"
	case e.call.late:
		return "arrives late: " + result
	}
	return result
}

// String returns the call's method and keys.
func (c *call) String() string {
	described, _ := request.Of(c.request)
	method := cmp.Or(described.Method, path.Base(c.method))
	if described.Keys.Key == "" {
		return method
	}
	return method + " " + described.Keys.String()
}

// hangError returns an error that lists where each unfinished caller is blocked, and which callers have returned or died. The run's mu must
// be held.
func (r *race) hangError(after string) error {
	var lines []string
	for _, g := range goroutine.InBubble(r.Bubble.ID) {
		c := r.run.callers[g.Label(callerLabel)]
		if c == nil || c.race != r {
			continue
		}
		if c.isAwaited() && strings.HasSuffix(g.Creator.Function, "explore.(*race).start") {
			site := goroutine.Site(g.Frames)
			lines = append(lines, fmt.Sprintf("caller %s has not returned after %s: it waits at %s", c.name, after, site))
		}
	}
	slices.Sort(lines)
	return errors.New(strings.Join(append(lines, r.run.departures()...), "\n"))
}

// Departures returns one line for each caller that has returned or died, with the step of its last fault, if any.
func (r *Run) Departures() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.departures()
}

func (r *Run) departures() (lines []string) {
	faults := map[*caller]int{} // the step of each caller's last fault
	for _, e := range r.events {
		switch {
		case e.fault == Killed:
			lines = append(lines, fmt.Sprintf("caller %s had died at step %d", e.caller.name, e.step))
		case e.fault != noFault:
			faults[e.caller] = e.step
		case e.call != nil || e.caller.isDead():
		case faults[e.caller] > 0:
			lines = append(lines, fmt.Sprintf("caller %s had returned after the fault at step %d", e.caller.name, faults[e.caller]))
		default:
			lines = append(lines, fmt.Sprintf("caller %s had returned", e.caller.name))
		}
	}
	return lines
}

// CallerOf returns the name of the caller to which a goroutine belongs, or "" if there is none.
func CallerOf(g goroutine.Info) string { return strings.TrimRight(g.Label(callerLabel), "0123456789") }
