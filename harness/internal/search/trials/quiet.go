package trials

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// A program that ignores a failed read or a compaction lacks its data until the next update, which in production may take days. The
// workload would hide that bug within a second, so a trial keeps the affected range quiet, that is, without updates:
//
//	   the fault hits       it reads again, or its probe succeeds
//	─────────┼─────── quiet ─────────────────┼─────── updates are required ───────►

// ProbeItem is the item of a trial's state that counts the instances whose last probe succeeded.
var ProbeItem = trial.Item{Fact: trial.Probes}

// needsQuietStart reports whether the workload must pause while the client starts, because the fault will fail one of its startup reads.
// Otherwise a watch that the client opened earlier could deliver the keys that the read missed.
func (r *Run) needsQuietStart() bool {
	if len(r.world.Faults()) == 0 {
		return false
	}
	return r.AllowsQuiet && r.world.Faults()[0].Name == "StallRead"
}

// QuietAllKeys stops the updates of all keys in every cluster until resume is called. It blocks until the workload has created its keys.
func (r *Run) QuietAllKeys() (resume func()) {
	var resumes []func()
	for _, c := range r.managers.Clusters {
		resumes = append(resumes, cluster.KeepQuiet(c, delivery.Range{End: "\x00"}))
	}
	if len(cluster.Templates(r.managers.Workload)) > 0 {
		r.must(r.run.Sleep(2 * r.run.Timing().Load))
	}

	return func() {
		for _, resume := range resumes {
			resume()
		}
	}
}

// awaitEndOfQuiet handles a fault that has stopped the updates of a range. It blocks until the client has read the range again or passes
// its probes, and then resumes the updates. It returns false if the recovery limit passes first.
func (r *Run) awaitEndOfQuiet() bool {
	t := r.trialRecord()
	if t.Quiet == nil {
		return true
	}

	c := r.world.Cluster(r.lastFault().Cluster)
	mayResume := func() bool { return r.hasPassedProbes() || hasRead(r.managers, c, t.Manager, *t.Quiet, t.HitAt) }
	r.collectRecovery(mayResume)
	if !mayResume() {
		r.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Baseline = t.Without(trial.Item.NeedsUpdates) })
		return false
	}

	cluster.EndQuiet(c)
	r.run.Note("the updates of %s continue", t.Quiet)

	quiet := r.run.Elapsed() - t.From
	promised := r.hasPromise()
	r.run.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Quiet = nil
		if promised {
			t.CatchUp = max(0, min(quiet, t.Limit)-t.Deferred)
		}
	})
	r.extendLimit(quiet.Truncate(time.Second)) // the client could not receive any update until now
	return true
}

// hasPassedProbes reports whether the probes have recovered. One success is not enough: the program may not have handled the fault yet.
func (r *Run) hasPassedProbes() bool {
	_, passed := r.trialRecord().Recovery(r.run.Elapsed(), func(g trial.Gap) bool { return g.Item != ProbeItem })
	return passed
}
