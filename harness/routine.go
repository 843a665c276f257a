package harness

import (
	"context"
	"errors"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
)

// learnRoutine adds to the record of a run what the manager sends in a run without faults, if it seems to have flooded etcd. The time
// before the first fault is often too short to show that. For example, a service may read all its keys again every 30 s.
func learnRoutine(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, ran *execution) {
	rec := ran.record
	if ran.invalid != nil || !check.ExceedsRoutine(rec) {
		return
	}
	if isLab := o.OnWorkloadChange != nil; isLab {
		rec.Scenario.UnknownRoutine = true
		return
	}

	isComplete := false
	healthy := Scenario{Name: s.Name + "-routine", Clusters: s.Clusters}
	healthy.Body = func(w *World) {
		w.StartManager()
		if len(rec.Others) > 0 {
			w.StartRival()
		}

		// Stop as soon as the routine explains the traffic, because a busy service needs this run in every scenario.
		end := w.Elapsed() + max(rec.End, 2*check.StartLength)
		for step := check.StartLength * 3 / 2; w.Elapsed() < end && check.ExceedsRoutine(rec); step *= 2 {
			w.Sleep(min(step, end-w.Elapsed()))
			rec.Scenario.Routines = check.Routines(w.Snapshot())
		}
		isComplete = true
	}
	calm := recordRun(ctx, e, healthy, c, o, func(w *World) {
		defer w.close()
		if w.open(e) {
			w.play()
		}
	})

	ran.result.Wall += calm.result.Wall
	// If both runs ended early, the manager has probably crashed in both, and that failure must stand.
	if !isComplete && !ran.endedEarly {
		ran.invalid = errors.New("the client may have flooded etcd, but the run without faults that would show its routine ended early")
	}
}
