package harness

import (
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// judgesWork reports whether the harness learns when the program acts as the lock holder from [Exec.Leads] or [Exec.Works].
func (w *World) judgesWork() bool { return w.managers.Sources().Claims == managers.Work }

// startStandby starts the second instance of a program with [Exec.Leads] or [Exec.Works], and finds the lock that both instances compete
// for.
func (w *World) startStandby(first *managers.Manager) {
	w.must(program.ObserveLock(w.managers, first))
	rival := w.start()
	w.must(program.FindLock(w.managers, first, rival))
	rival.Recorder.ManagerReady()
	w.standby = true

	lock := w.managers.Lock()
	found := runstate.NewRequirement(runstate.Owner, lock.Cluster, record.Passed, "the lock is %s in %s", lock, lock.Cluster)
	found.Rule = rule.LockFound
	w.expect(found)
	// Wait until the record shows who holds the lock that was just found.
	w.await(w.Bounds().DeliveryTime(), func() bool { return len(w.managers.VacantLocks(w.Cluster(lock.Cluster).impl())) == 0 })
	w.must(first.LearnTTL())
}
