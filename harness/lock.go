package harness

import (
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// RequireOwner blocks until every lock in the cluster is claimed by some manager. If that takes longer than [bound.Bounds.Takeover], and no
// vacant lock was ever claimed, the run fails and the scenario ends. If a lock was claimed and then abandoned, the "one owner" check
// decides whether that is a failure. That check also verifies that no lock has two owners.
func (w *World) RequireOwner(on *Cluster) {
	c := on.impl()
	since := w.Elapsed()
	var without []string
	w.collect(w.newWait(check.StageOwner, c), func() bool {
		without = nil
		for _, t := range w.managers.VacantLocks(c) {
			without = append(without, t.Subject.String())
		}
		return len(without) == 0
	})
	took := record.Stamp(w.Elapsed() - since)
	if len(without) == 0 {
		w.collect(w.newWait(check.StageTakeover, c), nil)
		for _, m := range w.managers.Running() {
			w.must(m.LearnTTL())
		}
		// If the only lease is too long to wait for, the run cannot test a takeover.
		if w.managers.LongLeaseReason != "" && w.Timing().LeaseTTL == 0 {
			w.Skip(longLeaseSkip)
		}
		w.expect(runstate.NewRequirement(runstate.Owner, c.Name(), record.Passed, "%s has an owner for everything after %s", c, took))
		return
	}
	outcome := record.Failed
	// A missing owner fails the run here only if the lock was never held. A program with Leads or Works held its lock before it was ready.
	if w.managers.HasAbandonedLock(c) || w.judgesWork() {
		outcome = record.Skipped
	}
	w.expect(runstate.NewRequirement(runstate.Owner, c.Name(), outcome, "%s: no client claims %s after %s: %s",
		c, strings.Join(without, ", "), took, describeCluster(w.run.Recorder, c, w.Elapsed())))
}

// RequireTakeover is [World.RequireOwner] for a scenario that has cut off, suspended or closed the manager whose number is from. It also
// blocks until another manager owns one of that manager's locks, for at most [bound.Bounds.Takeover]. Call it before the fault is healed,
// or the old owner may get its lock back first. If no takeover happens, the run is reported as having tested nothing; see
// [Scenario.SkipUntested].
func (w *World) RequireTakeover(c *Cluster, from int) {
	wait := w.newWait(check.StageTakeover, c.impl())
	wait.Manager = from
	w.RequireOwner(c)
	w.collect(wait, nil)
}
