package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file decides whether a fault lasted long enough to test failover. A fault is too short if a manager that merely waits for its end
// passes too. Suppose that a manager stays on a hung leader, and that the other members commit their first update 1.5 s into the hang:
//
//	0 s           1.5 s                       3.5 s                          12 s
//	 ├─────────────┼───────────────────────────┼──────────────────────────────┼────►  the end of the fault
//	  nothing       the view lags no more       the view stalls, but within    the run
//	  to miss       than it always may          the failover bound             fails
//
// A fault that ends in one of the first two periods is too short for every manager. One that ends in the third is too short only for a
// manager whose view is still stalling.

// shortReason returns why a fault was too short to test the manager, or "" if it was long enough. With a user limit, the user has said how
// long the manager may take, so no fault is too short.
func shortReason(r *record.Record, recoveries []disruption.Recovery, f record.Fault) string {
	if r.Timing.Within > 0 || f.Bound.Name == record.UserLimit {
		return ""
	}
	return cmp.Or(endedDuringStall(r, recoveries, f), tooShortForProbes(r, f), endedBeforeStall(r, f))
}

// stallingViewVerdicts returns a "not tested" verdict for the first fault that ended during a stall. It ignores a cluster whose view has
// failed a check, because the faults there were evidently long enough.
func stallingViewVerdicts(r *record.Record, checked []record.Verdict) []record.Verdict {
	// If a requirement was not met, the scenario ended early, and that is why the fault was short.
	if r.Beside > 0 || slices.ContainsFunc(r.Requirements, runstate.IsUnmet) {
		return nil
	}

	recoveries := r.AllRecoveries("")
	for _, f := range r.Faults {
		cluster := f.Scope.Cluster
		wasTooStale := slices.ContainsFunc(checked, func(v record.Verdict) bool {
			return v.Outcome == record.Failed && v.Cluster == cluster && (v.Check == rule.Freshness || v.Check == rule.Isolation)
		})
		if why := endedDuringStall(r, recoveries, f); why != "" && !wasTooStale {
			return []record.Verdict{{
				Check: runstate.Recovery.String(), Outcome: record.Skipped, Rule: rule.Untested, Finding: rule.ShortFault,
				Cluster: cluster, Evidence: why,
			}}
		}
	}
	return nil
}

// endedDuringStall returns a reason if a fault was healed before its failover bound expired, while the view was still stalling, and
// otherwise "". The manager then recovered because the fault ended, and it is unknown whether it would have failed over by itself.
func endedDuringStall(r *record.Record, recoveries []disruption.Recovery, f record.Fault) string {
	isHealing := func(one disruption.Recovery) bool {
		return one.Healed && one.Cluster == f.Scope.Cluster && one.Fault == f.Name && one.From == f.To
	}
	i := slices.IndexFunc(recoveries, isHealing)
	if i < 1 || faultkind.Of(f.Name).Is(faultkind.Once) {
		return ""
	}

	during, healing := recoveries[i-1], recoveries[i]
	deadline := during.From + during.Limit
	wasStalling := len(during.Stalls) > 0 && healing.Since < f.To
	if !wasStalling || during.Late || f.To >= deadline {
		return ""
	}
	return runstate.ShortFault(f.Name, f.To-f.From, deadline-f.From, !r.Scenario.SkipUntested).Evidence
}

// endedBeforeStall returns a reason if a fault ended before it could make the view stall, and otherwise "". That is so if the fault only
// held up messages, and the manager could have missed an update for no longer than a view may always lag. A fault that hits no watch
// matters as soon as it can cause an election.
func endedBeforeStall(r *record.Record, f record.Fault) string {
	onlyHoldsUp := runstate.CanStall(f.Scope) && !endsConnection(r, f)
	if !onlyHoldsUp || faultkind.Of(f.Name).Is(faultkind.Once) {
		return ""
	}

	end := r.Ended(f.To)
	length := end - f.From
	bound := r.Bounds().FailoverBound(1)
	times := r.Disruptions(f.Scope.Cluster)
	exposed, harmless := length, r.Timing.Election
	if hitsWatch(r, f) {
		exposed, harmless = end-firstUpdateToMiss(r, f), times.SteadyStateLimit(end)
	}
	// Even without updates, a long fault tests an idle timeout, the renewal of a lease, or the return from an outage.
	needsNoUpdate := r.Timing.IdleTimeout > 0 || hadLease(r, f) || disruption.Union(times.Outages).Contains(end-1)

	switch {
	case exposed > harmless, length > bound && needsNoUpdate:
		return ""
	case length > bound:
		return fmt.Sprintf("failover, since the client had an update to miss for only %v of %s; let the workload write during the fault",
			exposed.Round(time.Millisecond), f.Name)
	}
	return fmt.Sprintf("failover, since %s ended after only %v; keep the fault for longer than the failover bound of %v",
		f.Name, length.Round(time.Millisecond), bound.Round(time.Second/10))
}

// firstUpdateToMiss returns when the first update that the manager follows was committed during a fault, or the end of the fault if there
// was none. It returns the start of the fault for a manager that follows no updates at all, such as one that only waits for a lock.
func firstUpdateToMiss(r *record.Record, f record.Fault) time.Duration {
	var followed []delivery.Range
	if log := r.DeliveryLog(f.Scope.Cluster); log != nil {
		followed = log.Followed()
	}

	first := f.From
	for _, c := range r.Commits {
		isFollowed := !r.Viewless || delivery.Contains(followed, c.Key)
		if c.Cluster != f.Scope.Cluster || !isFollowed {
			continue
		}
		first = r.Ended(f.To)
		if c.At > f.From {
			return min(first, c.At)
		}
	}
	return first
}
