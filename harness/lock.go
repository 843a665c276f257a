package harness

import (
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// RequireOwner blocks until every lock in the cluster is claimed by some manager. If that takes longer than [bound.Bounds.Takeover] and
// nothing was ever claimed there, the run fails and the scenario ends. Otherwise the "one owner" check decides whether a manager still
// wanted the lock, and verifies that it has only one owner.
func (w *World) RequireOwner(c *Cluster) {
	since := w.Elapsed()
	var without []string
	w.collect(w.newWait(evidence.Owner, c), func() bool {
		without = nil
		for _, t := range w.managers.VacantLocks(c) {
			without = append(without, t.Subject.String())
		}
		return len(without) == 0
	})
	took := record.Stamp(w.Elapsed() - since)
	if len(without) == 0 {
		w.collect(w.newWait(evidence.Takeover, c), nil)
		for _, m := range w.managers.Running() {
			w.must(m.LearnTTL())
		}
		if w.managers.LongLeaseReason != "" && w.Timing().LeaseTTL == 0 { // no takeover could be waited for
			w.Skip(longLeaseSkip)
		}
		w.expect(run.Expectation(run.Owner, c.Name(), record.Passed, "%s has an owner for everything after %s", c, took))
		return
	}
	outcome := record.Failed
	if w.managers.HasAbandonedLock(c) || w.judgesWork() { // such a program has led before it was ready
		outcome = record.NotAsked
	}
	w.expect(run.Expectation(run.Owner, c.Name(), outcome, "%s: no client claims %s after %s: %s",
		c, strings.Join(without, ", "), took, describeCluster(w.run.Recorder, c, w.Elapsed())))
}

// RequireTakeover is [World.RequireOwner] for a scenario that has cut off, suspended or closed the manager with the number from. It also
// blocks until another manager owns one of that manager's locks, for at most [bound.Bounds.Takeover]. Call it before the fault is healed,
// or the old owner may get its lock back first. Without a takeover the run has tested nothing, and says so; see [Scenario.SkipUntested].
func (w *World) RequireTakeover(c *Cluster, from int) {
	wait := w.newWait(evidence.Takeover, c)
	wait.Manager = from
	w.RequireOwner(c)
	w.collect(wait, nil)
}
