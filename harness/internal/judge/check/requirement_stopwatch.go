package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Reading is the measurement of one recovery, which the columns RECOVERY and BOUND show. It does not decide whether the run fails;
// judgeFailoverBound does.
type Reading struct {
	state state
	// Recovery has the time and the limit to report. Its Took is negative unless the view has recovered.
	disruption.Recovery
	// Line is what the timeline shows.
	Line record.RequirementResult
}

// Stopwatch measures the recovery that a scenario has waited for. Like [JudgeRequirement], it ignores entries that the view has dropped.
func Stopwatch(whole *record.Record, q requirement.Requirement) Reading {
	return stopwatch(recordFor(whole, q, false), q)
}

func stopwatch(r *record.Record, q requirement.Requirement) Reading {
	if q.Name == runstate.Measured.String() && HasOnlyLocks(r) {
		return ownerReading(r, q)
	}

	all := recoveriesSince(r, q)
	var last disruption.Recovery
	if n := len(all); n > 0 && all[n-1].End() == r.End {
		last = all[n-1]
	}

	reading := Reading{state: recoveryState(r, q, last), Recovery: reportedRecovery(r, q, all)}
	if reading.state != recovered {
		reading.Took = -1
	}
	if r.HasUserLimit() {
		reading.applyUserLimit(r, q, all)
	}
	reading.Line = reading.describe(r, q)
	return reading
}

// recoveriesSince returns the view's recoveries since q's fault began.
func recoveriesSince(r *record.Record, q requirement.Requirement) []disruption.Recovery {
	return slices.DeleteFunc(r.AllRecoveries(q.Cluster), func(one disruption.Recovery) bool {
		return one.From < q.Fault.From || one.End() <= q.Since
	})
}

// applyUserLimit sets r.Tolerated, and replaces r.Took with the time that is reported without a limit. That time can be longer, because a
// user limit counts anew from the end of an outage and from each step of a fault. If a timely recovery would then seem late, the limit
// grows by the difference.
func (r *Reading) applyUserLimit(rec *record.Record, q requirement.Requirement, all []disruption.Recovery) {
	wasInTime := r.IsFresh() && r.Took <= r.Limit
	r.Tolerated = isTolerated(rec, q, all, r.state)
	if r.Tolerated {
		r.Limit = cmp.Or(q.Fault.UserLimit, r.Limit)
	}
	if !r.IsFresh() {
		return
	}

	unlimited := rec.WithoutUserLimit()
	took := reportedRecovery(unlimited, q, recoveriesSince(unlimited, q)).Took
	if wasInTime && !r.Tolerated && took > r.Limit {
		r.Limit += took - r.Took
	}
	r.Took = took
}

// isTolerated reports whether the view has met the user's limit since q's fault began, although it kept stalling.
func isTolerated(rec *record.Record, q requirement.Requirement, all []disruption.Recovery, s state) bool {
	wasLate := slices.ContainsFunc(all, func(r disruption.Recovery) bool { return r.Late })
	switch {
	case wasLate || !HasUpdate(rec, q.Cluster, q.Fault.Active):
		return false
	case len(all) == 0: // the fault does not concern the cluster
		return s == stale && calm(rec, q).Outcome == record.Passed
	case s == recovered:
		return slices.ContainsFunc(all, func(r disruption.Recovery) bool { return r.Tolerated })
	}
	return all[len(all)-1].Tolerated
}

// IsFresh reports whether the view was fresh again, however late.
func (r Reading) IsFresh() bool { return r.Took >= 0 }

// IsInTime reports whether the view was fresh again within BOUND, or has stalled only as much as the user's limit allows.
func (r Reading) IsInTime() bool { return r.Tolerated || r.IsFresh() && r.Took <= r.Limit }

// IsUntested reports whether the view had no update with which to prove a recovery, and has not missed its limit either.
func (r Reading) IsUntested() bool { return r.state == unknown && !r.Late && !r.Tolerated }

// IsUndecided reports whether the view was still stalling when the run stopped observing it before the limit.
func (r Reading) IsUndecided() bool { return !r.IsFresh() && r.IsStalling() && !r.Late && !r.Tolerated }

// IsOverdue reports whether the view missed its limit.
func (r Reading) IsOverdue() bool { return !r.IsInTime() && !r.IsUntested() && !r.IsUndecided() }

func (r Reading) describe(rec *record.Record, q requirement.Requirement) record.RequirementResult {
	name, cluster := runstate.Recovery, q.Cluster
	if q.Name == runstate.Measured.String() {
		name = runstate.Measured
	}
	took := record.Stamp(r.Took)
	limit := record.Stamp(r.Limit)

	var e record.RequirementResult
	switch {
	case r.Tolerated:
		e = runstate.NewRequirement(name, cluster, record.Passed, "%s kept stalling, but within your limit of %s", cluster, limit)
	case r.IsInTime():
		e = runstate.NewRequirement(name, cluster, record.Passed, "%s fresh again after %s of %s allowed", cluster, took, limit)
	case r.IsUntested():
		e = runstate.NewRequirement(name, cluster, record.Skipped,
			"whether the view of %s recovers from %s: no new update reached the client", cluster, q.Fault.Text)
		e.Rule = rule.Untested
		e.Verdict.Cluster = cluster
		return e
	case r.IsUndecided():
		e = StillStalling(name, r.Recovery)
	case r.IsFresh():
		e = runstate.NewRequirement(name, cluster, runstate.Missed, "%s stayed fresh only after %s, allowed %s", cluster, took, limit)
	default:
		e = runstate.NewRequirement(name, cluster, runstate.Missed, "%s not fresh again within %s", cluster, limit)
	}

	if name == runstate.Measured {
		e.Outcome = record.Skipped
	} else if r.IsOverdue() {
		e.Evidence += ": " + rec.Situation(cluster, rec.End)
	}
	e.At = q.At
	e.Fresh = true
	e.Took = r.Took
	e.Bound = r.Limit
	e.Tolerated = r.Tolerated
	e.Waited = max(r.Limit, min(r.Waited, rec.Bounds().Overtime()))
	return e
}

// reportedRecovery chooses the period to report from all recoveries since q's fault began, and measures it.
func reportedRecovery(rec *record.Record, q requirement.Requirement, all []disruption.Recovery) disruption.Recovery {
	start := max(q.Fault.From, q.Since)

	// If the fault does not concern the cluster, the view has until the requirement's deadline.
	whole := disruption.Recovery{Cluster: q.Cluster, From: start, Limit: q.Deadline - start, Waited: rec.End - start}
	whole = rec.TimeRecovery(whole, q.Fault.Active)
	if limit := q.Fault.UserLimit; limit > 0 && whole.Took <= limit {
		whole.Limit = limit
	}
	if len(all) == 0 {
		return whole
	}

	// A benchmark always measures from the start, even if its fault has several steps. Its limit is that of the first step by whose
	// deadline the view had recovered or was late.
	if q.Name == runstate.Measured.String() {
		step := all[len(all)-1]
		for _, r := range slices.Backward(all) {
			inTime := whole.Took >= 0 && start+whole.Took <= r.From+r.Limit
			if inTime || r.Late {
				step = r
			}
		}
		step.Limit += max(0, step.From-start)
		step.From, step.Waited = whole.From, whole.Waited
		return rec.TimeRecovery(step, q.Fault.Active)
	}

	// A scenario reports the first late recovery, or else the slowest.
	slowest := disruption.Recovery{Took: -1}
	for _, r := range all {
		isLast := r.End() == rec.End
		isStalled := r.Lasting() < 0 && len(r.Stalls) > 0
		switch {
		case r.Late, isLast && isStalled:
			r.Waited = rec.End - r.From // the view may have recovered only after a later fault started or ended
			return rec.TimeRecovery(r, q.Fault.Active)
		case isLast:
			r = withEarlierSteps(rec, q, r)
		case r.Lasting() >= 0:
			r = rec.TimeRecovery(r, q.Fault.Active)
		default:
			continue
		}
		if r.Took > slowest.Took {
			slowest = r
		}
	}
	if slowest.Took < 0 || whole.Took < 0 {
		return whole
	}
	// No recovery was late, so any time beyond the limit is a delay that another fault explains.
	slowest.Limit = max(slowest.Limit, slowest.Took)
	return slowest
}

// withEarlierSteps measures a recovery from the first start or end of a fault from which the view had not yet recovered. If the view needs
// it, the limit grows by the same time. A user limit does not grow, so the earlier steps count only if they fit into it.
func withEarlierSteps(rec *record.Record, q requirement.Requirement, r disruption.Recovery) disruption.Recovery {
	earlier := r.From - max(r.Since, q.Fault.From)
	longer := r
	longer.From -= earlier
	longer.Waited += earlier

	if total := rec.TimeRecovery(longer, q.Fault.Active); total.Took >= 0 && total.Took <= total.Limit {
		return total
	}
	if r.Bound == record.UserLimit {
		return rec.TimeRecovery(r, q.Fault.Active)
	}
	longer.Limit += earlier
	return rec.TimeRecovery(longer, q.Fault.Active)
}

// StillStalling returns a "not judged" outcome for a view that kept stalling, and whose limit was too long for the run to wait for.
func StillStalling(checkName runstate.Requirement, r disruption.Recovery) record.RequirementResult {
	return runstate.NewRequirement(checkName, r.Cluster, record.NotJudged,
		"the view of %s had stalled %d times in %s, and its limit of %s takes too long to wait for; set a shorter one with --within %s=30s",
		r.Cluster, len(r.Stalls), r.Waited.Round(time.Second), r.Limit.Round(time.Second), r.Fault)
}
