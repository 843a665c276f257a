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
	if view := w.managers.Sources().View; view == managers.Traffic || view == managers.None {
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
		failed := func(v record.Verdict) bool { return v.Outcome == record.Failed }
		if !complete() && slices.ContainsFunc(oracle.Judge(w.Snapshot()), failed) {
			w.collect(w.newWait(evidence.Overtime, c), nil)
			w.Abort(run.ErrOver)
		}
		resume()
	}
}
