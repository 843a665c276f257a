package harness

import (
	"github.com/stormwatch/stormwatch/harness/internal/managers"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// judgesWork reports whether the program is judged by what it does with its lock: see [Exec.Leads] and [Exec.Works].
func (w *World) judgesWork() bool { return w.managers.Sources().Claims == managers.Work }

// startStandby starts the rival of a program that is judged by its work, and finds the lock that both contend for.
func (w *World) startStandby(first *managers.Manager) {
	w.must(first.ObserveLock())
	rival := w.start()
	w.must(first.FindLock(rival))
	rival.Recorder.ManagerReady()
	w.standby = true

	lock := w.managers.Lock()
	found := run.Expectation(run.Owner, lock.Cluster, record.Passed, "the lock is %s in %s", lock, lock.Cluster)
	found.Rule = rule.LockFound
	w.expect(found)
	w.await(w.Bounds().Calm(), func() bool { return len(w.managers.VacantLocks(w.Cluster(lock.Cluster))) == 0 }) // it is observed by then
	w.must(first.LearnTTL())
}

// holdForLeader keeps a fault active for the time to recover. A leader that still renews its lease may yet give up when its other requests
// time out.
func (w *World) holdForLeader(c *Cluster) {
	if w.managers.Lock().Cluster != c.Name() {
		return
	}
	w.awaitUnlessFailed(recoveryDeadline(w.run.Recorder, c)-w.Elapsed(), func() bool { return false })
	if since := w.Elapsed(); w.candidate.exec.Leads != "" { // the command may hang, and its last answer be out of date
		w.await(w.Bounds().Election(), func() bool { return w.managers.WorkedSince(since) || w.managers.HasAbandonedLock(c) })
	}
}

// awaitWork lets a program work after its lock has changed hands, since only then can a former holder give itself away.
func (w *World) awaitWork(c *Cluster) {
	at, changed := w.managers.Handover(c)
	if !changed || at == w.handover {
		return
	}
	w.handover = at
	calm := w.Bounds().Calm()
	worked := func() bool { return w.managers.WorkedSince(at - calm) }
	w.awaitUnlessFailed(at+w.Bounds().Takeover()-w.Elapsed(), func() bool { return worked() && w.Elapsed() > at+3*calm })
	if !worked() && w.candidate.exec.Leads == "" {
		w.noteUntested("the lock changed hands at %s, and no instance printed a line of work in the %s after that",
			record.Stamp(at), record.Stamp(w.Elapsed()-at))
	}
}
