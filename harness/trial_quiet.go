package harness

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A program that ignores a failed read or a compaction lacks its data until the next change, which in production may take days. The load
// would repair it within a second, so a trial keeps that range quiet:
//
//	   the fault hits       it reads again, or its probe succeeds
//	─────────┼─────── quiet ─────────────────┼─────── updates are required ───────►

var probeItem = trial.Item{Fact: trial.Probes}

// runQuietControl finds out whether the probe succeeds without updates and without a fault. It returns the result of that run if it was
// not judged, and otherwise nil.
func (s *series) runQuietControl(clusters []Spec, part string, l *lesson) *Result {
	probes := l.baseline.Least[probeItem]
	if probes == 0 {
		return nil
	}

	onlyProbes := *l
	onlyProbes.baseline = trial.Baseline{Least: trial.State{probeItem: probes}}
	quiet := Scenario{Clusters: clusters}
	quiet.Body = func(w *World) {
		w.quietAllKeys()
		w.StartManager()
		w.Sleep(cluster.Requests(w.clusters[0]).Timeout()) // as long as a read may stall
	}

	r := s.run(quiet, part, &trialRun{lesson: &onlyProbes, skipCheck: true})
	if r.Outcome == record.NotJudged {
		return r
	}

	l.allowsQuiet = r.Outcome == record.Passed
	return nil
}

// needsQuietStart reports whether a read of the start is going to fail. A watch that opens before it must not deliver the same keys.
func (w *World) needsQuietStart() bool {
	if len(w.injected) == 0 {
		return false
	}
	return w.scenario.trial.allowsQuiet && w.injected[0].name == "StallRead"
}

// quietAllKeys keeps every cluster quiet, and blocks until the workload has created its keys.
func (w *World) quietAllKeys() (resume func()) {
	var resumes []func()
	for _, c := range w.clusters {
		resumes = append(resumes, cluster.KeepQuiet(c, delivery.Range{End: "\x00"}))
	}
	if len(cluster.Templates(w.managers.Workload)) > 0 {
		w.Sleep(2 * w.Timing().Load)
	}

	return func() {
		for _, resume := range resumes {
			resume()
		}
	}
}

// awaitEndOfQuiet blocks while the fault keeps a range quiet, and then lets the updates continue. It returns false if the client's time
// is up first.
func (w *World) awaitEndOfQuiet() bool {
	t := w.trialRecord()
	if t.Quiet == nil {
		return true
	}

	c := w.Cluster(w.lastFault().plan.Scope.Cluster)
	mayResume := func() bool { return w.hasPassedProbes() || w.managers.HasRead(c, t.Manager, *t.Quiet, t.HitAt) }
	w.collectRecovery(mayResume)
	if !mayResume() {
		w.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Baseline = t.Without(trial.Item.NeedsUpdates) })
		return false
	}

	cluster.EndQuiet(c)
	w.run.Note("the updates of %s continue", t.Quiet)
	w.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Quiet = nil })
	w.extendLimit((w.Elapsed() - t.From).Truncate(time.Second)) // it could get no update so far
	return true
}

// hasPassedProbes reports whether the probes have recovered. One success is not enough: the program may not have handled the fault yet.
func (w *World) hasPassedProbes() bool {
	_, passed := w.trialRecord().Recovery(w.Elapsed(), func(g trial.Gap) bool { return g.Item != probeItem })
	return passed
}
