package harness

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// HoldValues pauses a cluster's workload, so that no later write can hide an update that the manager loses in the next fault. release
// blocks until the views contain every update, and then resumes the workload. If a check fails first, the scenario ends. Neither function
// does anything for a manager whose view has no values, such as one that is judged by its traffic.
func (w *World) HoldValues(on *Cluster) (release func()) {
	c := on.impl()
	if !w.showsValues() {
		return func() {}
	}
	resume := c.PauseLoad()
	w.must(cluster.AddRevision(c))
	complete := func() bool {
		return !slices.ContainsFunc(w.managers.Running(), func(m *managers.Manager) bool {
			return m.Has(c) && !m.Recorder.Complete(c.Name()) && !w.isStandby(m)
		})
	}
	return func() {
		w.collect(w.newWait(check.StageValues, c), complete)
		if !complete() && w.hasFailedCheck() {
			w.collect(w.newWait(check.StageOvertime, c), nil)
			w.Abort(runstate.ErrOver)
		}
		resume()
	}
}

// holdMissedUpdate is for a view that has stopped receiving updates, but does not look too stale. If the workload repeats its values, such
// a frozen view keeps matching the cluster by accident. holdMissedUpdate pauses the workload while the two differ, so that the staleness
// can grow beyond its limit.
func (w *World) holdMissedUpdate(m *managers.Manager, c *cluster.Cluster) {
	allowed := allowedStaleness(m.Recorder, c)
	isStale := func() bool { return m.Recorder.Age(c.Name()) > allowed }
	isExcused := w.Lost(c.Name(), record.Outage) || w.isStandby(m)
	if !w.showsValues() || isExcused || isStale() {
		return
	}

	// Pause right after the view has gone from matching to differing. At that moment, no write is in flight that could make it match again.
	isComplete := func() bool { return m.Recorder.Complete(c.Name()) }
	w.await(allowed, isComplete)
	w.await(allowed, func() bool { return !isComplete() })
	resume, err := c.TryPauseLoad()
	if err != nil {
		return // the workload continues, and the requirement stays undecided
	}

	w.await(allowed+w.Bounds().SteadyStateLimit(), isComplete)
	if isStale() && w.hasFailedCheck() {
		// Leave the workload paused, because another update could look like a recovery.
		return
	}
	resume()
}

// showsValues reports whether the managers' views have values to compare with the cluster's.
func (w *World) showsValues() bool {
	view := w.managers.Sources().View
	return view != managers.Traffic && view != managers.None
}

// hasFailedCheck reports whether a check fails the run so far.
func (w *World) hasFailedCheck() bool {
	return slices.ContainsFunc(check.Judge(w.Snapshot()), func(v record.Verdict) bool { return v.Outcome == record.Failed })
}
