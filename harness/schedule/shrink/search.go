package shrink

import (
	"context"
	"sync"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// search is the shrinking of one schedule.
type search struct {
	Shrinker
	ctx context.Context
	// fails reports whether a run fails as the first one did.
	fails func(*harness.Result) bool
	// cache caches the outcomes of schedules, keyed by their text.
	cache map[string]*outcome
	// tries counts the schedules whose outcome was asked for. Those that were only run ahead do not count, so tries does not depend on
	// AtOnce.
	tries int
	// limited means that a schedule was not tried because of the limit. unlimited lifts it.
	limited, unlimited bool
	// best is the smallest schedule so far that fails, result its result.
	best   schedule.Schedule
	result *harness.Result
}

// outcome is the outcome of running a schedule. result is nil if the check did not fail, or once it has been taken.
type outcome struct {
	fails   bool
	result  *harness.Result
	counted bool
}

// stopped reports whether the search must stop.
func (x *search) stopped() bool { return x.ctx.Err() != nil || x.limited && !x.unlimited }

// tryFirst returns the index of the first of several candidates that fails, and makes it the best; -1 if none fails.
func (x *search) tryFirst(candidates ...schedule.Schedule) int {
	for i := range candidates {
		x.prefetch(candidates[i:]...)
		if x.tryCandidate(candidates[i]) {
			return i
		}
	}
	return -1
}

// tryCandidate reports whether a candidate fails, and makes it the best if it does.
func (x *search) tryCandidate(candidate schedule.Schedule) bool {
	o := x.evaluate(candidate)
	if o == nil {
		return false
	}
	took := o.fails && o.result != nil
	if took {
		x.best, x.result = candidate, o.result
		o.result = nil
	}
	x.reportProgress(took)
	return took
}

// stillFails reports whether a schedule fails. Unlike smaller, it changes nothing.
func (x *search) stillFails(s schedule.Schedule) bool {
	o := x.evaluate(s)
	x.reportProgress(false)
	return o != nil && o.fails
}

// reportProgress reports the progress.
func (x *search) reportProgress(smaller bool) {
	if x.Progress != nil {
		x.Progress(Progress{Tries: x.tries, Best: x.best, Smaller: smaller, Cause: x.unlimited})
	}
}

// evaluate returns the outcome of a schedule, running it if necessary. It returns nil if the schedule is invalid or the limit has been
// reached.
func (x *search) evaluate(s schedule.Schedule) *outcome {
	text, ok := validText(s)
	if !ok || x.ctx.Err() != nil {
		return nil
	}
	if o := x.cache[text]; o == nil || !o.counted {
		if x.tries >= x.Limit && !x.unlimited {
			x.limited = true
			return nil
		}
		x.tries++
	}
	x.prefetch(s)
	o := x.cache[text]
	if o != nil {
		o.counted = true
	}
	return o
}

// validText returns the text of a schedule, or false if it cannot be run. Runs parse that text, so anything it omits is lost.
func validText(s schedule.Schedule) (string, bool) {
	if len(s.Clusters) == 0 || len(s.Watch) == 0 {
		return "", false
	}
	text := s.String()
	read, err := schedule.Parse(text)
	return text, err == nil && read.String() == text
}

// prefetch runs the first schedules whose outcomes are not known, up to AtOnce of them. It blocks until they are done.
func (x *search) prefetch(candidates ...schedule.Schedule) {
	if x.stopped() {
		return
	}
	type running struct {
		text string
		s    schedule.Schedule
		o    *outcome
	}
	var now []*running
	begun := map[string]bool{}
	for _, s := range candidates[:min(len(candidates), x.AtOnce)] {
		if text, ok := validText(s); ok && x.cache[text] == nil && !begun[text] {
			begun[text] = true
			now = append(now, &running{text: text, s: s})
		}
	}
	var all sync.WaitGroup
	for _, r := range now {
		all.Go(func() { r.o = x.run(r.s) })
	}
	all.Wait()
	for _, r := range now {
		if r.o != nil {
			x.cache[r.text] = r.o
		}
	}
}

// run runs a schedule, and repeats a failing run Confirm times. It returns nil if ctx has ended.
func (x *search) run(s schedule.Schedule) *outcome {
	o := &outcome{}
	for range 1 + x.Confirm {
		r, err := x.Try(x.ctx, s)
		if x.ctx.Err() != nil {
			return nil
		}
		if err != nil || !x.fails(r) {
			return &outcome{}
		}
		o.fails, o.result = true, r
	}
	return o
}
