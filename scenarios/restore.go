package scenarios

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// restores returns the scenarios in which a cluster is restored from a backup.
func restores() []harness.Scenario {
	return []harness.Scenario{
		{
			Name: "revision-goes-back",
			Summary: "The cluster is restored from a backup, which undoes later commits and reuses their revisions. " +
				"Then it is restored again with writes paused.",
			Incident: "etcd's disaster recovery guide: watches waiting at a revision from before the restore receive " +
				"nothing (hence etcdutl's --bump-revision)",
			Watches: true,
			Body:    revisionGoesBack,
		},
		{
			Name: "restored-from-backup",
			Summary: "The cluster is restored from a backup, with its revision bumped and marked as compacted. " +
				"Watches that resume are cancelled, and the client must read again.",
			Incident: "kubernetes #118501: caches stayed stale after a restore, so etcd's recovery guide recommends " +
				"--bump-revision and --mark-compacted",
			Watches: true,
			Body:    restoredFromBackup,
		},
		{
			Name: "restored-after-outage",
			Summary: "All members are down for a while, and come back from a backup with a lower revision. " +
				"A client that reads again after an outage recovers.",
			Incident: "etcd's disaster recovery guide: a cluster is restored after it has lost its quorum for good",
			Watches:  true,
			Body:     restoredAfterOutage,
		},
	}
}

func revisionGoesBack(w *harness.World) {
	alpha := w.Cluster("alpha")
	// Let the workload write something, and take the backup before the manager starts, so that the backup lacks the manager's own keys.
	w.Sleep(w.Timing().Election)
	w.Inject(fault.Backup(alpha))
	w.StartManager(harness.WatchOn(alpha.Leader()))
	w.Sleep(2 * waitBounds(w).FaultEstimate())

	restore := w.Inject(fault.Restore(alpha))
	restore.RequireRecovery(alpha)
	restore.RequireCalm("beta")
	w.RequireFresh(alpha)

	wake := alpha.PauseLoad() // new updates would hide those that the restore undoes
	restore = w.Inject(fault.Restore(alpha))
	restore.RequireRecovery(alpha)
	wake()
	w.RequireFresh(alpha)
}

func restoredFromBackup(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.Inject(fault.Backup(alpha))
	w.Sleep(4 * w.Timing().Load) // lets the workload write updates that the restore will undo

	release := w.HoldValues(alpha)
	restore := w.Inject(fault.RestoreBumped(alpha))
	release()
	restore.RequireRecovery(alpha)
	restore.RequireCalm("beta")
}

func restoredAfterOutage(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.Inject(fault.Backup(alpha))
	// Let the revision advance so far that it does not catch up soon after the restore.
	w.Sleep(4 * waitBounds(w).FaultEstimate())

	// Kill the members, because a blackhole would also test the client's keepalive.
	_, heal := onAll(w, alpha, fault.Kill)
	w.Sleep(20 * w.Timing().Election) // long enough for even an infrequent health check to fail
	restore := w.Inject(fault.Restore(alpha))
	heal()
	restore.RequireRecovery(alpha)
	restore.RequireCalm("beta")
}
