package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/managers"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// hold keeps a fault active until the manager has shown that it copes, or its time is up. A manager without a view has to get an update
// or keep a key for that; otherwise the fault has tested nothing.
func (i *Injection) hold(c *Cluster) {
	w, m := i.world, i.world.managers.First()
	busy := func() bool {
		return w.managers.Sources().Keys != managers.Traffic || w.hasProbe() || !m.Has(c) ||
			len(w.managers.OwnKeys(c)) > 0 || m.Updated(c, i.activeAt) ||
			w.managers.Lock().Cluster == c.Name()
	}
	w.holdForLeader(c)
	w.awaitDelayedEffects()
	if !busy() && w.await(recoveryDeadline(m.Recorder, c)-w.Elapsed(), busy) {
		w.awaitDelayedEffects()
	}
	w.holdForProbes(c, i.activeAt)
	w.awaitLateRecovery()
	if !i.noteUnreachable(c) && !busy() {
		w.noteUntested("after %s began, the client kept no key in %s and got no update, nor did it have to", i, c)
	}
}

// awaitDelayedEffects extends the run until delayed problems have had time to show, for at most Timing.Stay:
//
//	stay begins ──── Bounds.Round ────┬─ each own key exists, its lease was renewed ──► over
//	                                  └─ else: continues until they do, or Timing.Stay is over
//
// After one round, each of the manager's recurring tasks has run once. Only a lease that is not renewed takes longer: it expires a TTL
// later, and the key must be back one refresh after that. So a run waits for a lease only if it may expire.
//
// A previously claimed lock may have no owner by then. If so, the run continues until it has one, or has had none for too long.
func (w *World) awaitDelayedEffects() {
	if m := w.managers.First(); m != nil && w.managers.Sources().Keys == managers.Traffic && w.Timing().LeaseTTL == 0 {
		w.must(m.LearnTTL()) // it may have registered late
	}
	began := w.Elapsed()
	w.Sleep(min(w.Timing().Stay, w.Bounds().Round()))
	until := began + w.Timing().Stay
	for w.Elapsed() < until && slices.ContainsFunc(w.clusters, func(c *Cluster) bool { return !w.managers.Renewed(c, began) }) {
		w.Sleep(min(until-w.Elapsed(), w.Timing().Election))
	}
	for _, c := range w.clusters {
		if w.managers.Kind.OnWire { // Stay is zero in real time
			w.awaitRenewals(c, began)
		}
		w.awaitUnlessFailed(w.takeoverTimeout(c), func() bool { return !w.managers.HasAbandonedLock(c) })
		w.awaitWork(c)
	}
}

// awaitRenewals waits until the managers' keys exist in a cluster, and each lease was renewed after since. A key exists for as long as its
// lease lives, so it may take until then to see that renewals have stopped.
func (w *World) awaitRenewals(c *Cluster, since time.Duration) {
	if len(w.managers.OwnKeys(c))+len(w.managers.Workload.Things) == 0 {
		return
	}
	w.run.Recorder.Look(func(r *record.Record) {
		for _, f := range r.FaultsOn(c.Name()) {
			if f.To < 0 { // a leader that is cut off still answers renewals for a few election timeouts
				since = max(since, f.From+5*r.Timing.Election)
			}
		}
	})
	due, b := recoveryDeadline(w.run.Recorder, c), w.Bounds()
	w.awaitUnlessFailed(due+b.Expiry()+b.Registered()-w.Elapsed(), func() bool {
		return w.managers.Renewed(c, since) || w.Elapsed() > due && w.Lost(c, record.LostReach)
	})
}

// awaitWatchAnomalies extends the run while the wire shows something that is a bug if it lasts: a skipped update, or watches that pile up.
func (w *World) awaitWatchAnomalies() {
	for _, m := range w.managers.Running() {
		for _, c := range w.clusters {
			if !w.managers.Kind.OnWire || !m.Has(c) {
				continue
			}
			due, b := max(recoveryDeadline(m.Recorder, c), w.Elapsed())+w.Bounds().Usual(), w.Bounds()
			w.awaitUnlessFailed(due+b.Attach()-w.Elapsed(), func() bool { return !m.HasSkippedUpdate(c) && !m.HasExtraWatches(c) })
			if m.HasGrowingWatches(c) { // the check compares the thirds of a calm period
				w.awaitUnlessFailed(due+3*b.Attach()-w.Elapsed(), func() bool { return false })
			}
		}
	}
}

// awaitUnlessFailed is await for a wait that only gives the checks something to find. For a manager on the wire, it ends early once they
// have found something.
func (w *World) awaitUnlessFailed(within time.Duration, holds func() bool) {
	next := w.Elapsed()
	w.await(within, func() bool {
		now := w.Elapsed()
		if held := holds(); held || !w.managers.Kind.OnWire || now < next {
			return held
		}
		next = now + w.Timing().Election
		return w.failed()
	})
}

// failed reports whether the checks have found something by now. A finding counts when the control client's requests from that time are
// over, since they may still excuse it.
func (w *World) failed() bool {
	now := w.Elapsed()
	verdicts := oracle.JudgeBy(w.run.Recorder.Until(now),
		oracle.Freshness{}, oracle.NothingLost{}, oracle.OwnKeys{}, oracle.OneOwner{}, oracle.Leaks{}, oracle.Availability{})
	return slices.ContainsFunc(verdicts, func(v record.Verdict) bool {
		return v.Outcome == record.Failed && v.At+managers.ControlTimeout(w.Timing()) < now
	})
}
