package scenarios

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/builtin"
)

// This file has the scenarios of [watch] that make an idle timeout fire.

func progressDropped(w *harness.World) {
	alpha, beta := w.Cluster("alpha"), w.Cluster("beta")
	follower := alpha.Followers()[0]
	w.StartManager(harness.WatchOn(follower))
	skipWithoutIdleTimeout(w)
	wakeAlpha, wakeBeta := alpha.PauseLoad(), beta.PauseLoad()

	drop := w.Inject(fault.DropProgress(follower))
	drop.RequireIdleTimeout(alpha)
	w.Sleep(w.Bounds().IdleLate())

	drop.Heal()
	wakeAlpha()
	wakeBeta()
	w.RequireFresh(alpha)
	drop.RequireCalm("beta")
}

func progressDroppedEverywhere(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	skipWithoutIdleTimeout(w)
	wake := alpha.PauseLoad()

	drop, heal := onAll(w, alpha, fault.DropProgress)
	for range len(alpha.Members()) + 1 { // until it is back on a member that it has left
		drop.RequireIdleTimeout(alpha)
		w.Sleep(w.Timing().IdleTimeout / 2) // its other watches time out too
	}

	wake() // for a client that keeps its watch, only a response begins another silence
	w.RequireFresh(alpha)
	wake = alpha.PauseLoad()
	drop.RequireIdleTimeout(alpha)

	heal()
	wake()
	w.RequireFresh(alpha)
	drop.RequireCalm("beta")
}

func progressDroppedAmongMany(w *harness.World) {
	w.StartManager()
	skipWithoutIdleTimeout(w)
	requireIdleTimeouts(w)
}

// requireIdleTimeouts makes all clusters quiet, and then requires an idle timeout on each while the others still answer.
func requireIdleTimeouts(w *harness.World) {
	wake := map[*harness.Cluster]func(){}
	for _, c := range w.Clusters() {
		wake[c] = c.PauseLoad()
	}
	w.Sleep(3 * w.Timing().IdleTimeout) // time for a false alarm

	for _, c := range w.Clusters() {
		drop, heal := onAll(w, c, fault.DropProgress)
		drop.RequireIdleTimeout(c)
		w.Sleep(w.Bounds().IdleLate())
		heal()
	}

	for _, c := range w.Clusters() {
		wake[c]()
		w.RequireFresh(c)
	}
}

func memberFallsSilent(w *harness.World) {
	alpha := w.Cluster("alpha")
	follower := alpha.Followers()[0]
	w.StartManager(harness.WatchOn(follower))

	drop := w.Inject(fault.DropProgress(follower))
	withhold := w.Inject(fault.WithholdEvents(follower))
	w.Sleep(max(3*w.Timing().IdleTimeout, w.Timing().Stay)) // it may return at each timeout, or after a quarantine
	withhold.RequireRecovery(alpha)
	withhold.RequireCalm("beta")

	withhold.Heal()
	drop.Heal()
	w.RequireFresh(alpha)
}

// onlyOtherKeysWritten keeps the revision moving, so etcd answers progress requests even on a watch that began ahead of it.
func onlyOtherKeysWritten(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	skipWithoutIdleTimeout(w)
	wake := alpha.PauseLoad()
	paused := w.Elapsed()

	timeout := w.Timing().IdleTimeout
	for w.Elapsed() < paused+2*timeout {
		builtin.WriteOtherKey(alpha)
		w.Sleep(timeout / 10)
	}
	if !w.Snapshot().DeliveryLog(alpha.Name()).HasQuietWatch(paused + timeout/2) { // the last updates have arrived by then
		builtin.SkipUnlessFailed(w, "the client had no quiet watch: each got events of other keys, such as its own")
	}

	wake()
	w.RequireFresh(alpha)
}

func skipWithoutIdleTimeout(w *harness.World) {
	if w.Timing().IdleTimeout == 0 {
		w.Skip("the client declares no idle timeout; Go code that has one sets IdleTimeout and ProgressInterval in its candidate's Timing")
	}
}
