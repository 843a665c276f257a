package shrink

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

// Cause describes the moment at which a failure became inevitable.
type Cause struct {
	// From is how long the schedule must run for the failure to occur. The failure occurs if all faults are healed at From, but not if
	// they are healed up to 100 ms sooner. From is zero if the failure needs no fault.
	From time.Duration
	// Text explains the cause in words, including the situation at that time. Kind is a short key for grouping failures, such as
	// "HangDisk on the watched leader". It names the faults active at that time, or else the most recent one, and describes members by
	// their roles when the fault began.
	Text, Kind string
}

// precision is the resolution of the search for the cause.
const precision = 100 * time.Millisecond

// epsilon is the duration given to a fault when the schedule is cut off at that fault's start.
const epsilon = time.Millisecond

// cause finds out how long the best schedule must run for its failure to occur.
//
// To test a time T, cause runs the schedule with only the steps that begin before T, and heals them all at T. Irreversible steps stay in
// effect, and the run keeps its full length.
//
// The result need not be monotonic in T: healing at 10 s may save a manager although healing at 8 s does not. So the search walks backwards
// over the starts and ends of steps until healing prevents the failure, and bisects only within that last interval. Both sides of the
// result have been run: the failure happens if everything is healed at From, and not if it is healed up to 100 ms earlier.
func (sr *search) cause() Cause {
	sr.unlimited = true
	late := sr.best.End() + epsilon // healing at this time changes nothing, so the failure still happens
	early := time.Duration(-1)
	for _, edge := range slices.Backward(edges(sr.best)) {
		if !sr.stillFails(healedAt(sr.best, edge)) {
			early = edge
			break
		}
		late = edge
	}
	for early >= 0 && late-early > precision && sr.ctx.Err() == nil {
		middle := ((early + late) / 2).Round(precision / 10)
		sr.prefetch(healedAt(sr.best, middle), healedAt(sr.best, (early+middle)/2), healedAt(sr.best, (middle+late)/2))
		if sr.stillFails(healedAt(sr.best, middle)) {
			late = middle
		} else {
			early = middle
		}
	}
	switch {
	case sr.ctx.Err() != nil:
		return Cause{}
	case early < 0:
		return Cause{Text: "The failure occurs even without a fault.", Kind: "no fault"}
	}
	return explain(sr.best, sr.result, late)
}

// edges returns the instants at which steps begin, have just begun, have almost ended, and end, in order. Shrinking has made each step
// barely long enough, so the cause is usually between the last two, and that short interval takes few runs to bisect.
func edges(s schedule.Schedule) []time.Duration {
	var list []time.Duration
	for _, step := range s.Steps {
		list = append(list, step.At, step.At+epsilon)
		if step.For > 0 {
			list = append(list, step.At+roundDown(step.For), step.At+step.For)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// healedAt returns what happens if everything is healed at an instant.
func healedAt(s schedule.Schedule, at time.Duration) schedule.Schedule {
	healed := s
	healed.Steps = nil
	for _, step := range s.Steps {
		if step.At >= at {
			break
		}
		if hasDuration(step.Action) && stepEnd(step, s.End()) > at {
			step.For = at - step.At
		}
		healed.Steps = append(healed.Steps, step)
	}
	if healed.End() < s.End() {
		healed.Until = s.End()
	}
	return healed
}
