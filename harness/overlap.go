package harness

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file keeps an active fault true to its description while other faults begin and end. Faults that share a failpoint need nothing
// here, because the board applies them together.

// sharesSetting reports whether the fault has switched on a state that another active fault needs too. The caller holds world.mu.
func (i *Injection) sharesSetting() bool {
	isSame := func(other *Injection) bool { return other.plan.Text == i.plan.Text && !other.healed.Load() }
	return faultkind.Of(i.name).Is(faultkind.Setting) && slices.ContainsFunc(i.world.injected, isSame)
}

// endUndoneFaults ends each fault of a cluster that another fault has undone. For example, a restore starts a member that was killed. If
// the kill stayed active, the checks would go on making allowances for a member that is running.
func (w *World) endUndoneFaults(clusterName string) {
	w.mu.Lock()
	injected := slices.Clone(w.injected)
	w.mu.Unlock()
	for _, i := range injected {
		isOver := i.plan.Scope.Cluster == clusterName && i.plan.IsOver != nil && i.plan.IsOver()
		if !isOver {
			continue
		}
		if err := i.End(); err != nil {
			w.run.Invalidate(fmt.Errorf("heal %w", err))
		}
	}
}

// extendFaults applies the active faults of a cluster to a member that has just joined it. Otherwise the new member could reach an isolated
// member, and a blackholed manager could reach the new member. extendFaults may be called from any goroutine.
func (w *World) extendFaults(clusterName, member string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, i := range w.injected {
		isActiveHere := !i.healed.Load() && i.plan.Scope.Cluster == clusterName
		switch {
		case !isActiveHere:
		case len(i.plan.Against) > 0:
			const why = "cutting off %s/%s: it joined during %s, and could reach both groups"
			e := runstate.NewRequirement(runstate.Recovery, clusterName, record.Skipped, why, clusterName, member, i)
			e.Rule = rule.Untested
			e.Verdict.Cluster = clusterName // the note is about this run, and not about the manager in general
			w.run.Recorder.AddRequirement(e)
		case i.plan.SwitchesNow != nil:
			i.extend(member)
		}
	}
}

// extend enables those of the fault's failpoints that concern a new member, and records their effects. The caller holds world.mu.
func (i *Injection) extend(member string) {
	w := i.world
	for _, s := range i.plan.SwitchesNow() {
		_, to, _ := s.Point.Peers(s.Member.Name())
		if s.Member.Name() != member && to != member {
			continue
		}
		t, err := w.run.Board.Throw(cluster.Path(s.Member, s.Point), s.Decision.Terms())
		if err != nil {
			return // the run is over
		}
		i.enabled = append(i.enabled, t)
		i.added = append(i.added, s)
	}
	if len(i.added) > 0 {
		w.run.Recorder.SetScope(i.plan.Text, scopeOf(w.Bounds(), slices.Concat(i.plan.Switches, i.added), i.plan.Scope))
	}
}
