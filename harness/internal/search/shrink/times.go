package shrink

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

// shorten makes the run end earlier, and the steps earlier and shorter, with round times where that is possible.
func (sr *search) shorten() {
	least := time.Duration(0)
	if len(sr.best.Steps) == 0 {
		least = minRunLength
	}
	sr.minimize(least, func(s schedule.Schedule) time.Duration { return s.Until },
		func(s schedule.Schedule, to time.Duration) schedule.Schedule {
			s.Until = to
			return s
		})
	// A long fault has the same effect at most start times, but a short one may not. So move steps before shortening them.
	for i := range sr.best.Steps {
		sr.minimize(0, func(s schedule.Schedule) time.Duration { return s.Steps[i].At - previousStart(s, i) },
			func(s schedule.Schedule, to time.Duration) schedule.Schedule {
				earlier := s.Steps[i].At - previousStart(s, i) - to
				s.Steps = slices.Clone(s.Steps)
				for k := i; k < len(s.Steps); k++ {
					s.Steps[k].At -= earlier
				}
				s.Until = max(0, s.Until-earlier)
				return s
			})
	}
	for i := range sr.best.Steps {
		if !hasDuration(sr.best.Steps[i].Action) {
			sr.tryLength(i, 0)
			continue
		}
		sr.minimize(minStepLength, func(s schedule.Schedule) time.Duration { return stepEnd(s.Steps[i], s.End()) - s.Steps[i].At },
			func(s schedule.Schedule, to time.Duration) schedule.Schedule { return withLength(s, i, to) })
	}
}

// minStepLength is the shortest length of a step that is tried.
const minStepLength = 100 * time.Millisecond

// previousStart returns the start of the previous step, or zero for the first step.
func previousStart(s schedule.Schedule, i int) time.Duration {
	if i == 0 {
		return 0
	}
	return s.Steps[i-1].At
}

// tryLength tries a new length for step i.
func (sr *search) tryLength(i int, length time.Duration) {
	if sr.best.Steps[i].For != length {
		sr.tryCandidate(withLength(sr.best, i, length))
	}
}

func withLength(s schedule.Schedule, i int, length time.Duration) schedule.Schedule {
	s.Steps = slices.Clone(s.Steps)
	s.Steps[i].For = length
	return s
}

// hasDuration reports whether an action lasts until it is undone.
func hasDuration(a schedule.Action) bool {
	switch a := a.(type) {
	case schedule.Inject:
		return !a.Fault.Once()
	case schedule.Rest:
		return true
	}
	return false
}

// stepEnd returns when a step ends in a run of the given length.
func stepEnd(step schedule.Step, run time.Duration) time.Duration {
	if step.For == 0 {
		return max(run, step.At)
	}
	return step.At + step.For
}

// minimize reduces one of the schedule's times to the smallest round value, not below least, that still fails. It tries the next smaller
// value, then the smallest, then bisects, assuming that all larger values fail too. If they do not, the result may not be minimal, but it
// still fails.
func (sr *search) minimize(
	least time.Duration, of func(schedule.Schedule) time.Duration, with func(schedule.Schedule, time.Duration) schedule.Schedule,
) {
	// set always starts from the current best schedule, which changes as the search finds smaller values.
	set := func(to time.Duration) schedule.Schedule { return with(sr.best, to) }
	if now := of(sr.best); now <= least || !sr.tryCandidate(set(max(least, roundDown(now)))) {
		return
	}
	var values []time.Duration
	for v := of(sr.best); v > least; values = append(values, v) {
		v = max(least, roundDown(v))
	}
	slices.Reverse(values)
	from, to := 0, len(values)
	for mid := 0; from < to && !sr.stopped(); mid = (from + to) / 2 {
		likely := []schedule.Schedule{set(values[mid])}
		// Also run the next value of the bisection speculatively, for either outcome at mid.
		for _, next := range []int{(from + mid) / 2, (mid + 1 + to) / 2} {
			if next != mid && next < to {
				likely = append(likely, set(values[next]))
			}
		}
		sr.prefetch(likely...)
		if sr.tryCandidate(likely[0]) {
			to = mid
		} else {
			from = mid + 1
		}
	}
}

// roundDown returns the next smaller round time. Longer times are rounded more coarsely.
func roundDown(d time.Duration) time.Duration {
	step := 50 * time.Millisecond
	switch {
	case d > time.Minute:
		step = 5 * time.Second
	case d > 10*time.Second:
		step = time.Second
	case d > 5*time.Second:
		step = 500 * time.Millisecond
	case d > time.Second:
		step = 100 * time.Millisecond
	}
	return (d - 1) / step * step
}
