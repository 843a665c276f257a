package harness

import (
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// judgesWork reports whether the program is judged by what it does with its lock: see [Exec.Leads] and [Exec.Works].
func (w *World) judgesWork() bool { return w.managers.Sources().Claims == managers.Work }

// startStandby starts the rival of a program that is judged by its work, and finds the lock that both contend for.
func (w *World) startStandby(first *managers.Manager) {
	w.must(programs.ObserveLock(w.managers, first))
	rival := w.start()
	w.must(programs.FindLock(w.managers, first, rival))
	rival.Recorder.ManagerReady()
	w.standby = true

	lock := w.managers.Lock()
	found := run.Expectation(run.Owner, lock.Cluster, record.Passed, "the lock is %s in %s", lock, lock.Cluster)
	found.Rule = rule.LockFound
	w.expect(found)
	w.await(w.Bounds().Calm(), func() bool { return len(w.managers.VacantLocks(w.Cluster(lock.Cluster))) == 0 }) // it is observed by then
	w.must(first.LearnTTL())
}
