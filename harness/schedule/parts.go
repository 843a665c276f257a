package schedule

import (
	"slices"
	"time"
)

// Parts returns the shorter schedules with which a run that has not failed is repeated, because one step can hide a bug that another step
// shows. They are the [Schedule.FaultsAlone], and then the schedule without its faults, without its [Rival], and without both. A part that
// has no step left, or still has all steps, is omitted. So a schedule that only has faults costs no further rerun.
//
// For example, the time that a manager gets for a harmless SlowDisk can excuse an idle timeout that fires during a [Rest]. And while a
// rival uses a cluster, the harness cannot tell that a connection to that cluster should have been closed.
func (s Schedule) Parts() []Schedule {
	if s.Trial != "" {
		return nil
	}

	isFault := func(step Step) bool { return step.faultName() != "" }
	isRival := func(step Step) bool {
		_, is := step.Action.(Rival)
		return is
	}
	parts := s.FaultsAlone()
	for _, part := range []Schedule{s.without(isFault), s.without(isRival), s.without(isFault).without(isRival)} {
		isRepeated := slices.ContainsFunc(parts, func(other Schedule) bool { return other.Line() == part.Line() })
		if 0 < len(part.Steps) && len(part.Steps) < len(s.Steps) && !isRepeated {
			parts = append(parts, part)
		}
	}
	return parts
}

// without returns the schedule without the steps that match. It lasts as long as the whole schedule.
func (s Schedule) without(matches func(Step) bool) Schedule {
	s.About = nil
	s.Until = s.End()
	s.Steps = slices.DeleteFunc(slices.Clone(s.Steps), matches)
	return s
}

// earliestStart is the earliest time at which the first step of a drawn schedule begins.
const earliestStart = 5 * time.Second

// Trimmed returns one of the [Schedule.FaultsAlone] of a drawn schedule, without the pauses before its first step and after its last.
// Those pauses, where the other steps were, often last for minutes. The result begins and ends as a drawn schedule could.
func (s Schedule) Trimmed() Schedule {
	removed := max(0, s.Steps[0].At-earliestStart)
	s.Until = 0
	s.Steps = slices.Clone(s.Steps)
	for i := range s.Steps {
		s.Steps[i].At -= removed
	}
	return s
}
