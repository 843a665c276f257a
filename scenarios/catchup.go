package scenarios

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// catchUp returns the scenarios in which a client has to catch up on updates that it missed, mostly after a compaction or failed reads.
func catchUp() []harness.Scenario {
	return []harness.Scenario{
		{
			Name:     "compacted-while-away",
			Summary:  "The cluster is written to and compacted while the client is cut off, so its watch cannot resume.",
			Incident: "etcd #18089, #19179: deletes missing after a compaction",
			Watches:  true,
			Body:     compactedWhileAway,
		},
		{
			Name:     "compacted-at-deletion",
			Summary:  "The client is cut off just before a deletion, and the cluster is compacted at exactly that revision.",
			Incident: "kubernetes #76675: the watch resumed, but the deletion had no previous value, and was lost",
			Watches:  true,
			Body:     compactedAtDeletion,
		},
		{
			Name: "compacted-then-reads-fail",
			Summary: "A key that the client knows only from its watch is deleted while the client is cut off, and that is compacted. " +
				"When it is back, its reads fail for a while.",
			Incident: "tikv/pd, LoopWatcher: the reload after a compaction has its own error path, and its own list of keys to delete",
			Watches:  true,
			Body:     compactedThenReadsFail,
		},
		{
			Name:     "reads-fail",
			Summary:  "Reads fail for a while, both in a cluster that the client already follows and in one that is being added.",
			Incident: "eolinker/eosc 52e69b8: after one failed read, it never read or watched again",
			Clusters: clustersOf(1, "alpha", "beta"),
			Watches:  true,
			Body:     readsFail,
		},
		{
			Name:     "written-again-while-away",
			Summary:  "A key is deleted and recreated while the client is cut off, then writes stop. The new key looks like the old one.",
			Incident: "kubernetes #133565: an object deleted and recreated while an informer was disconnected looked like an update",
			Watches:  true,
			Body:     writtenAgainWhileAway,
		},
		{
			Name:    "compacted-then-reset",
			Summary: "Connections to the watched member are reset right after a compaction, so a watch on quiet keys cannot resume.",
			Incident: "kubernetes/enhancements #819 (watch bookmarks): " +
				"watches on rarely changing resources reconnect with a revision that is too old",
			Watches: true,
			Body:    compactedThenReset,
		},
		{
			Name: "compacted-then-isolated",
			Summary: "The watched member is cut off from its peers after a compaction. " +
				"A watch ends while its connection stays up, and its first revision is gone.",
			Incident: "etcd cancels a watch that requires a leader, and a retry loop reopens it at the revision of its first read",
			Watches:  true,
			Body:     compactedThenIsolated,
		},
	}
}

func compactedWhileAway(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	_, heal := onAll(w, alpha, fault.Reset)
	w.Sleep(10 * w.Timing().Load)
	release := w.HoldValues(alpha)
	compact := w.Inject(fault.Compact(alpha))
	w.Sleep(w.Timing().Load)
	heal()
	release()
	compact.RequireRecovery(alpha)
	compact.RequireCalm("beta")
}

func compactedAtDeletion(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()

	var heal func()
	var compact *harness.Injection
	cutOff := func() { _, heal = onAll(w, alpha, fault.Reset) }
	wake, isExact := alpha.AroundDeletion(cutOff, func() { compact = w.Inject(fault.Compact(alpha)) })
	if !isExact {
		w.SkipUnlessFailed("no deletion of the workload came right after a revision that the client had received")
	}
	if wake == nil {
		return
	}

	release := w.HoldValues(alpha)
	w.Sleep(w.Timing().Load) // gives every member time to compact
	heal()
	release()
	wake()
	compact.RequireRecovery(alpha)
	compact.RequireCalm("beta")
}

func compactedThenReadsFail(w *harness.World) {
	alpha := w.Cluster("alpha")
	watched, hasOne := findRecreated(w, alpha, 40)
	awaitKey := func(shouldExist bool) {
		for i := 0; hasOne && i < 40 && exists(w, alpha, watched) != shouldExist; i++ {
			w.Sleep(w.Timing().Load)
		}
	}

	// Start the client while the key is absent. Otherwise it would know the key from its first read too.
	awaitKey(false)
	w.StartManager()
	awaitKey(true)
	w.RequireFresh(alpha)

	_, reconnect := onAll(w, alpha, fault.Reset)
	w.Sleep(2 * w.Timing().Load)
	awaitKey(false)
	release := w.HoldValues(alpha)
	w.Inject(fault.Compact(alpha))

	failing, answer := onAll(w, alpha, func(m harness.Referrer) fault.Fault { return fault.FailRequest(m, "Range") })
	reconnect()
	// Wait until the client has reconnected and learned of the compaction, and clientv3 has used up its own retries of the read.
	w.Sleep(2 * w.Bounds().Attach())
	answer()
	release()
	failing.RequireRecovery(alpha)
	failing.RequireCalm("beta")
}

// readsFail adds beta during the fault, so that the client's very first read of it fails. In alpha, the fault hits any later read.
func readsFail(w *harness.World) {
	alpha, beta := w.Cluster("alpha"), w.Cluster("beta")
	w.StartManager(harness.Without(beta))

	laterReads := w.Inject(fault.FailRequest(alpha.Leader(), "Range"))
	firstRead := w.Inject(fault.FailRequest(beta.Leader(), "Range"))
	w.Manage(alpha, beta)
	w.Sleep(2 * w.Timing().Load)
	// Pause the writes. A later update would hide the bug of a client that reads after each event, but never retries a failed read.
	wake := alpha.PauseLoad()
	w.Sleep(w.Bounds().Attach() + w.Bounds().Election()) // long enough for clientv3 to use up its own retries

	laterReads.Heal()
	firstRead.Heal()
	// A client learns that reads work again only at its next retry, so give it time for that.
	w.Sleep(w.Bounds().Attach())
	laterReads.RequireRecovery(alpha)

	wake()
	w.RequireFresh(alpha)
	w.RequireFresh(beta)
}

// exists reports whether an entry currently has a value, according to the latest commit.
func exists(w *harness.World, c *harness.Cluster, s harness.Subject) bool {
	for _, commit := range slices.Backward(w.Snapshot().Commits) {
		if commit.Cluster == c.Name() && commit.Subject == s {
			return commit.Value != ""
		}
	}
	return false
}

func writtenAgainWhileAway(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	known := awaitRecreated(w, alpha)
	w.RequireFresh(alpha)

	away, heal := onAll(w, alpha, fault.Reset)
	awaitRecreated(w, alpha, known)
	wake := alpha.PauseLoad() // a new update would hide the one that the client missed
	heal()
	// A client learns that the cluster is reachable again only at its next attempt, so give it time for that.
	w.Sleep(w.Bounds().Attach())
	away.RequireRecovery(alpha)
	away.RequireCalm("beta")

	wake()
	w.RequireFresh(alpha)
}

// awaitRecreated blocks until the workload deletes an entry and creates it again, and returns that entry. If entries are given in of, only
// those count. If none is recreated within two hundred load intervals, the scenario is skipped.
func awaitRecreated(w *harness.World, c *harness.Cluster, of ...harness.Subject) harness.Subject {
	back, ok := findRecreated(w, c, 200, of...)
	if !ok {
		w.Skip("no key in the client's view is deleted and recreated")
	}
	return back
}

// findRecreated is like awaitRecreated, but waits for at most the given number of load intervals, and returns false instead of skipping the
// scenario.
func findRecreated(w *harness.World, c *harness.Cluster, updates int, of ...harness.Subject) (back harness.Subject, ok bool) {
	since := w.Elapsed()
	for range updates {
		w.Sleep(w.Timing().Load)
		gone := map[harness.Subject]bool{}
		for _, commit := range w.Snapshot().Commits {
			switch s := commit.Subject; {
			case commit.Cluster != c.Name() || commit.At < since || len(of) > 0 && !slices.Contains(of, s):
			case commit.Value == "":
				gone[s] = true
			case gone[s]:
				return s, true
			}
		}
	}
	return back, false
}

func compactedThenReset(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	for range 3 {
		// A watch resumes at the revision after its last event, and etcd still has the revision at which it compacted. So the watch fails
		// only if at least two revisions have passed without an event.
		wake := alpha.PauseLoad()
		alpha.WriteOtherKey()
		alpha.WriteOtherKey()
		w.Inject(fault.Compact(alpha))
		w.Sleep(w.Timing().Heartbeat) // gives every member time to compact

		reset := w.Inject(fault.Reset(alpha.Member(harness.RoleWatched)))
		reset.Heal()
		wake()
		reset.RequireRecovery(alpha)
		reset.RequireCalm("beta")
	}
}

func compactedThenIsolated(w *harness.World) {
	alpha := w.Cluster("alpha")
	follower := alpha.Followers()[0]
	w.StartManager(harness.WatchOn(follower))
	w.Sleep(4 * w.Timing().Load) // lets the workload write updates that the compaction will remove
	w.Inject(fault.Compact(alpha))

	isolate := w.Inject(fault.Isolate(follower))
	w.Sleep(7 * w.Timing().Election) // long enough for etcd to end the watches that require a leader
	isolate.Heal()
	isolate.RequireRecovery(alpha)
	isolate.RequireCalm("beta")
}
