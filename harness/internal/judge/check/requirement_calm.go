package check

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// calm requires that the view has never been staler than allowed since the fault began.
func calm(r *record.Record, q requirement.Requirement) record.RequirementResult {
	worst, allowed := stalest(r, q)
	age := record.Stamp(worst.Staleness)
	limit := record.Stamp(allowed)

	e := runstate.NewRequirement(runstate.Calm, q.Cluster, record.Passed, "%s at most %s stale of %s allowed", q.Cluster, age, limit)
	if worst.Staleness > allowed {
		situation := r.Situation(q.Cluster, worst.At)
		e = runstate.NewRequirement(runstate.Calm, q.Cluster, runstate.Missed, "%s %s stale, allowed %s: %s",
			q.Cluster, age, limit, situation)
	}
	e.Fresh = true
	return e
}

// IsNearlyCalm reports whether the view stayed within the default steady-state limit since the fault began. It may still have exceeded a
// tighter user limit.
func IsNearlyCalm(r *record.Record, q requirement.Requirement) bool {
	worst, _ := stalest(recordAt(r, q), q)
	return worst.Staleness <= disruption.WithoutUserLimit(q.Timing).SteadyStateLimit()
}

// stalest returns the point since the fault began at which the view was closest to its limit, or furthest beyond it.
func stalest(r *record.Record, q requirement.Requirement) (worst record.Point, allowed time.Duration) {
	t, ok := r.TenureAt(q.Cluster, q.Fault.From)
	if !ok {
		return worst, 0
	}
	return r.Worst(t, q.Fault.From)
}

// judgeSteady requires that the cluster has kept its leader since the fault began.
func judgeSteady(r *record.Record, q requirement.Requirement) record.RequirementResult {
	e := runstate.NewRequirement(runstate.Steady, q.Cluster, record.Passed, "%s kept its leader", q.Cluster)
	for _, l := range r.Leaders {
		if l.Cluster == q.Cluster && l.At > q.Fault.From {
			e = runstate.NewRequirement(runstate.Steady, q.Cluster, runstate.Missed, "%s: leader %q at %s, although members were only slow",
				q.Cluster, l.Member, record.Stamp(l.At))
		}
	}
	return e
}
