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

// longestPause is the longest period without an active step that [Schedule.WithShortPauses] keeps. It is enough for a manager to finish
// its start.
const longestPause = 12 * time.Second

// WithShortPauses returns the schedule with every period shortened in which no step is active. A part of a drawn schedule has minutes of
// such periods, where the other steps were. Every step that can be undone must have a length, as it has in a drawn schedule.
func (s Schedule) WithShortPauses() Schedule {
	end := s.End()
	s.Steps = slices.Clone(s.Steps)
	var activeUntil, removed time.Duration
	for i, step := range s.Steps {
		removed += max(0, step.At-activeUntil-longestPause)
		activeUntil = max(activeUntil, step.At+step.For)
		s.Steps[i].At -= removed
	}
	s.Until = min(end, activeUntil+longestPause) - removed
	return s
}
