package schedule

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Scenario turns the schedule into a scenario. Each step begins and ends at its scheduled time, unless it depends on an earlier step that
// is still in progress.
//
// A step that is impossible, for example because its member is down, is left out. Unless the run fails, it is then not judged. The same
// holds if no fault tests the manager.
//
// A [Schedule.Generated] schedule only reports such a step as not tested, unless no step is possible. If the engine or the manager does not
// support one of its steps at all, the run counts as skipped, unless it fails.
func (s Schedule) Scenario(name string) harness.Scenario {
	if s.Trial != "" {
		return harness.Scenario{Name: name, Summary: "a trial", Clusters: s.Clusters, Body: s.runTrial, Trial: true, Within: s.Within}
	}
	return harness.Scenario{Name: name, Summary: "a schedule", Clusters: s.Clusters, Body: s.run, MustHit: !s.Generated, Within: s.Within}
}

// Event is the start or the end of a step.
type Event struct {
	At time.Duration
	// Step is the index of the step in [Schedule.Steps].
	Step int
	// Undo is true if the event is the end of the step, and false if it is its start.
	Undo bool
}

// Events returns the events of all steps in the order in which they happen. At the same instant, ends come before starts.
func (s Schedule) Events() []Event {
	var events []Event
	for i, step := range s.Steps {
		events = append(events, Event{At: step.At, Step: i})
		if step.For > 0 {
			events = append(events, Event{At: step.At + step.For, Step: i, Undo: true})
		}
	}
	slices.SortStableFunc(events, func(a, b Event) int {
		if order := cmp.Compare(a.At, b.At); order != 0 || a.Undo == b.Undo {
			return order
		}
		if a.Undo {
			return -1
		}
		return 1
	})
	return events
}

func (s Schedule) run(w *harness.World) {
	placements := make([]harness.Placement, len(s.Watch))
	for i, m := range s.Watch {
		placements[i] = harness.WatchOn(m)
	}
	w.StartManager(placements...)
	newPlayer(w, s).play()
}

// LeftOut returns the steps of a run that were left out, each with the reason why it was not possible, such as that its member did not
// exist.
func LeftOut(r *record.Record) []string {
	var steps []string
	for _, n := range r.Notes {
		if n.LeftOut {
			steps = append(steps, n.Text)
		}
	}
	return steps
}
