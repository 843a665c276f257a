package trials

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials/trial"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// A program that ignores a failed read or a compaction lacks its data until the next change, which in production may take days. The load
// would repair it within a second, so a trial keeps that range quiet:
//
//	   the fault hits       it reads again, or its probe succeeds
//	─────────┼─────── quiet ─────────────────┼─────── updates are required ───────►

// ProbeItem counts the probes that succeed.
var ProbeItem = trial.Item{Fact: trial.Probes}

// needsQuietStart reports whether a read of the start is going to fail. A watch that opens before it must not deliver the same keys.
func (r *Run) needsQuietStart() bool {
	if len(r.world.Faults()) == 0 {
		return false
	}
	return r.AllowsQuiet && r.world.Faults()[0].Name == "StallRead"
}

// QuietAllKeys keeps every cluster quiet, and blocks until the workload has created its keys.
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

// awaitEndOfQuiet blocks while the fault keeps a range quiet, and then lets the updates continue. It returns false if the client's time
// is up first.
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
	r.extendLimit(quiet.Truncate(time.Second)) // it could get no update so far
	return true
}

// hasPassedProbes reports whether the probes have recovered. One success is not enough: the program may not have handled the fault yet.
func (r *Run) hasPassedProbes() bool {
	_, passed := r.trialRecord().Recovery(r.run.Elapsed(), func(g trial.Gap) bool { return g.Item != ProbeItem })
	return passed
}
