package harness

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// HoldValues pauses a cluster's load, so that no later write repairs an update that the manager loses in the next fault. release blocks
// until the views show every update, and then lets the load continue. If a check fails first, the scenario ends. Both do nothing for a
// manager that shows no values.
func (w *World) HoldValues(c *Cluster) (release func()) {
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
		w.collect(w.newWait(evidence.Values, c), complete)
		if !complete() && w.hasFailedCheck() {
			w.collect(w.newWait(evidence.Overtime, c), nil)
			w.Abort(run.ErrOver)
		}
		resume()
	}
}

// holdMissedUpdate pauses the load while a view that shows no updates differs from the cluster. If values repeat, later updates would
// make a frozen view right again before it is too stale.
func (w *World) holdMissedUpdate(m *managers.Manager, c *Cluster) {
	allowed := allowedStaleness(m.Recorder, c)
	isStale := func() bool { return m.Recorder.Age(c.Name()) > allowed }
	isExcused := w.Lost(c, record.LostReach) || w.isStandby(m)
	if !w.showsValues() || isExcused || isStale() {
		return
	}

	// Right after the update that makes the view wrong, none is under way that makes it right.
	isComplete := func() bool { return m.Recorder.Complete(c.Name()) }
	w.await(allowed, isComplete)
	w.await(allowed, func() bool { return !isComplete() })
	resume, err := c.BringToRest()
	if err != nil {
		return // the load goes on, and the requirement stays undecided
	}

	w.await(allowed+w.Bounds().Usual(), isComplete)
	if isStale() && w.hasFailedCheck() {
		return // another update would look like a recovery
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
	return slices.ContainsFunc(oracle.Judge(w.Snapshot()), func(v record.Verdict) bool { return v.Outcome == record.Failed })
}
