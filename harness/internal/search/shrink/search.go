package shrink

import (
	"context"
	"sync"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// search holds the state of shrinking one schedule.
type search struct {
	Shrinker
	ctx context.Context
	// fails reports whether a run fails in the same way as the original schedule.
	fails func(*harness.Result) bool
	// cache caches the outcomes of schedules, keyed by their text.
	cache map[string]*outcome
	// tries counts the schedules whose outcome the search has used. Schedules that were only run speculatively do not count, so tries does
	// not depend on AtOnce.
	tries int
	// limited means that a schedule was skipped because Limit was reached. unlimited disables Limit, for the search for the cause.
	limited, unlimited bool
	// best is the smallest failing schedule so far, and result is the result of running it.
	best   schedule.Schedule
	result *harness.Result
}

// outcome is the cached outcome of running a schedule. result is nil if the schedule did not fail, or once tryCandidate has used it.
// counted means that the schedule is included in search.tries.
type outcome struct {
	fails   bool
	result  *harness.Result
	counted bool
}

// stopped reports whether the search must stop.
func (sr *search) stopped() bool { return sr.ctx.Err() != nil || sr.limited && !sr.unlimited }

// tryFirst returns the index of the first of several candidates that fails, and makes it the best; -1 if none fails.
func (sr *search) tryFirst(candidates ...schedule.Schedule) int {
	for i := range candidates {
		sr.prefetch(candidates[i:]...)
		if sr.tryCandidate(candidates[i]) {
			return i
		}
	}
	return -1
}

// tryCandidate reports whether a candidate fails, and makes it the best if it does.
func (sr *search) tryCandidate(candidate schedule.Schedule) bool {
	o := sr.evaluate(candidate)
	if o == nil {
		return false
	}
	took := o.fails && o.result != nil
	if took {
		sr.best, sr.result = candidate, o.result
		o.result = nil
	}
	sr.reportProgress(took)
	return took
}

// stillFails reports whether a schedule fails. Unlike tryCandidate, it does not make the schedule the new best.
func (sr *search) stillFails(s schedule.Schedule) bool {
	o := sr.evaluate(s)
	sr.reportProgress(false)
	return o != nil && o.fails
}

func (sr *search) reportProgress(smaller bool) {
	if sr.Progress != nil {
		sr.Progress(Progress{Tries: sr.tries, Best: sr.best, Smaller: smaller, Cause: sr.unlimited})
	}
}

// evaluate returns the outcome of a schedule, running it if necessary. It returns nil if the schedule is invalid or the limit has been
// reached.
func (sr *search) evaluate(s schedule.Schedule) *outcome {
	text, ok := validText(s)
	if !ok || sr.ctx.Err() != nil {
		return nil
	}
	if o := sr.cache[text]; o == nil || !o.counted {
		if sr.tries >= sr.Limit && !sr.unlimited {
			sr.limited = true
			return nil
		}
		sr.tries++
	}
	sr.prefetch(s)
	o := sr.cache[text]
	if o != nil {
		o.counted = true
	}
	return o
}

// validText returns the text of a schedule. It returns false if the schedule is invalid or does not survive printing and parsing, because
// runs receive the schedule as text.
func validText(s schedule.Schedule) (string, bool) {
	if len(s.Clusters) == 0 || len(s.Watch) == 0 {
		return "", false
	}
	text := s.String()
	read, err := schedule.Parse(text)
	return text, err == nil && read.Check() == nil && read.String() == text
}

// prefetch runs the first AtOnce candidates concurrently and caches their outcomes, skipping those already cached. It waits for the runs.
func (sr *search) prefetch(candidates ...schedule.Schedule) {
	if sr.stopped() {
		return
	}
	type running struct {
		text string
		s    schedule.Schedule
		o    *outcome
	}
	var now []*running
	begun := map[string]bool{}
	for _, s := range candidates[:min(len(candidates), sr.AtOnce)] {
		if text, ok := validText(s); ok && sr.cache[text] == nil && !begun[text] {
			begun[text] = true
			now = append(now, &running{text: text, s: s})
		}
	}
	var all sync.WaitGroup
	for _, r := range now {
		all.Go(func() { r.o = sr.run(r.s) })
	}
	all.Wait()
	for _, r := range now {
		if r.o != nil {
			sr.cache[r.text] = r.o
		}
	}
}

// run runs a schedule, and repeats a failing run Confirm times. It returns nil if ctx has ended.
func (sr *search) run(s schedule.Schedule) *outcome {
	o := &outcome{}
	for range 1 + sr.Confirm {
		r, err := sr.Try(sr.ctx, s)
		if sr.ctx.Err() != nil {
			return nil
		}
		if err != nil || !sr.fails(r) {
			return &outcome{}
		}
		o.fails, o.result = true, r
	}
	return o
}
