package virtual

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// goroutines lists the bubble's goroutines that match a predicate.
func (b *bubble) goroutines(match func(goroutine.Info) bool) []goroutine.Info {
	return slices.DeleteFunc(goroutine.InBubble(b.id.Load()), func(g goroutine.Info) bool { return !match(g) })
}

// leakError returns an error that lists the goroutines that are still in the bubble.
func (b *bubble) leakError() error {
	return goroutinesError("goroutines did not end", b.goroutines(func(goroutine.Info) bool { return true }))
}

// describeLeak returns err, the error of a completed run that has left goroutines in the bubble, with a description of those goroutines.
func (b *bubble) describeLeak(err error) runstate.LeakError {
	leak := runstate.LeakError{Err: err, OnlyTimers: true}
	for _, g := range b.goroutines(func(g goroutine.Info) bool { return len(g.Frames) > 0 }) {
		leak.OnlyTimers = leak.OnlyTimers && g.Creator.Function == "time.goFunc"
		if frames := goroutine.WithoutHarness(g.Frames); len(frames) > 0 {
			outermost := frames[len(frames)-1]
			leak.Functions = append(leak.Functions, outermost.Function+" at "+outermost.Position)
		}
	}
	slices.Sort(leak.Functions)
	leak.Functions = slices.Compact(leak.Functions)
	return leak
}

// isStalledByMutex reports whether some goroutines in the bubble wait for a mutex, and all others wait in virtual time.
func (b *bubble) isStalledByMutex() bool {
	// A bubble that is merely busy needs no stack dump. With 10,000 goroutines, the dumps would cost more than the run.
	if goroutine.OthersAreRunnable() {
		return false
	}
	stalling := b.goroutines(func(g goroutine.Info) bool { return !g.IsDurable() })
	return len(stalling) > 0 && !slices.ContainsFunc(stalling, func(g goroutine.Info) bool { return !g.WaitsForMutex() })
}

// stuckError returns an error that lists the goroutines in the bubble that have kept virtual time from passing, and says what to do.
func (b *bubble) stuckError(stalled time.Duration) *StuckError {
	busy := b.goroutines(func(g goroutine.Info) bool { return !g.IsDurable() })
	e := &StuckError{For: stalled, busy: goroutinesError("goroutines neither end nor wait for anything in virtual time", busy)}

	// A mutex comes last, because a replay build would get past the mutex only to stall on the socket or the channel.
	var advice string
	switch {
	case slices.ContainsFunc(busy, waitsForSocket):
		e.isOutside = true
		advice = "a real socket or pipe stops virtual time: start your code without its server, or give the server a dummy listener"
	case slices.ContainsFunc(busy, waitsForChannel):
		e.isOutside = true
		advice = "a channel from outside the run stops virtual time: " +
			"create the channel each time that your code starts, and not once in a package variable"
	case slices.ContainsFunc(busy, goroutine.Info.WaitsForMutex):
		advice = "a lock that is held while its holder waits, for the network say, stops virtual time: " +
			"unless the holder is outside the run, use stormwatch test in place of go test, or a replay build of this command"
	default:
		return e
	}
	e.busy = fmt.Errorf("%w\n    %s; or run in real time with the embedded engine (--engine embedded, or embedded.Engine{} in a Go test)",
		e.busy, advice)
	return e
}

func waitsForSocket(g goroutine.Info) bool { return g.State == "IO wait" }

func waitsForChannel(g goroutine.Info) bool {
	return strings.HasPrefix(g.State, "chan ") || strings.HasPrefix(g.State, "select")
}

// bodyStackError returns an error with the stack of the goroutine that runs the body.
func (b *bubble) bodyStackError() error {
	return goroutinesError("goroutines in the body", b.goroutines(func(g goroutine.Info) bool {
		return strings.Contains(g.String(), "virtual.guarded.func")
	}))
}

// goroutinesError makes an error that lists some goroutines.
func goroutinesError(what string, all []goroutine.Info) error {
	return fmt.Errorf("%d %s\n    %s", len(all), what, strings.Join(summarize(all), "\n    "))
}

// summarize returns one line per group of identical goroutines, with a count. The lines are sorted.
func summarize(all []goroutine.Info) []string {
	counts := map[string]int{}
	for _, g := range all {
		counts[g.String()]++
	}
	var lines []string
	for what, n := range counts {
		lines = append(lines, fmt.Sprintf("%d × %s", n, what))
	}
	slices.Sort(lines)
	return lines
}
