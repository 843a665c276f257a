package check

import (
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
	all := slices.DeleteFunc(r.AllRecoveries(q.Cluster), func(one disruption.Recovery) bool { return one.From < q.Fault.From })
	var last disruption.Recovery
	if n := len(all); n > 0 && all[n-1].End() == r.End {
		last = all[n-1]
	}

	reading := Reading{state: recoveryState(r, q, last), Recovery: worstRecovery(r, q, all)}
	if reading.state != recovered {
		reading.Took = -1
	}
	reading.Line = reading.describe(r, q)
	return reading
}

// IsFresh reports whether the view was fresh again, however late.
func (r Reading) IsFresh() bool { return r.Took >= 0 }

// IsInTime reports whether the view was fresh again within BOUND.
func (r Reading) IsInTime() bool { return r.IsFresh() && r.Took <= r.Limit }

// IsUntested reports whether the view had no update with which to prove a recovery, and has not missed its limit either.
func (r Reading) IsUntested() bool { return r.state == unknown && !r.Late }

// IsUndecided reports whether the view was still stalling when the run stopped observing it before the limit.
func (r Reading) IsUndecided() bool { return !r.IsFresh() && r.IsStalling() && !r.Late }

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
	e.Waited = max(r.Limit, min(r.Waited, rec.Bounds().Overtime()))
	return e
}

// worstRecovery chooses the time and the limit to report from all recoveries since q's fault began: those of the first late recovery, or
// else of the slowest. If the fault does not concern the cluster, the view has until the requirement's deadline.
func worstRecovery(rec *record.Record, q requirement.Requirement, all []disruption.Recovery) disruption.Recovery {
	took := func(since time.Duration) time.Duration {
		from := max(since, q.Fault.Active)
		if took, fresh := rec.Recovery(q.Cluster, from); fresh {
			return took + from - since
		}
		return -1
	}
	whole := disruption.Recovery{Limit: q.Deadline - q.Fault.From, Took: took(q.Fault.From), Waited: rec.End - q.Fault.From}
	if promised := q.Fault.UserLimit; promised > 0 && whole.Took <= promised {
		whole.Limit = promised
	}

	isBenchmark := q.Name == runstate.Measured.String()
	worst := disruption.Recovery{Took: -1}
	for _, r := range all {
		// A benchmark measures from the start of its fault. HalfOpen can end by itself after the view has recovered. If the view then
		// stays fresh, the time until its next update does not count as another recovery.
		endedAfterRecovery := r.Healed && worst.Took >= 0 && r.Since == r.From
		staysFresh := len(r.Stalls) == 0 && !r.Late
		if isBenchmark && endedAfterRecovery && staysFresh {
			continue
		}

		r.Took = r.Lasting()
		last := r.End() == rec.End
		switch {
		// The view was late, and may have recovered only after a later fault started or ended. Report that whole time.
		case r.Late && !last:
			r.Took = max(r.Took, took(r.From))
			return r
		case r.Late, last && r.Took < 0 && len(r.Stalls) > 0:
			return r
		// The last recovery also includes the time since earlier starts and ends of faults. The limit grows by the same amount, unless it
		// is a user limit.
		case last:
			since := max(r.Since, q.Fault.From)
			total := took(since)
			if total > r.Limit && r.Bound != record.UserLimit {
				r.Limit += r.From - since
			}
			if 0 <= total && total <= r.Limit {
				r.Took = total
			}
		}

		if r.Took > worst.Took {
			worst = r
		}
	}

	if worst.Took < 0 || whole.Took < 0 {
		return whole
	}
	return worst
}

// StillStalling returns a "not judged" outcome for a view that kept stalling, and whose limit was too long for the run to wait for.
func StillStalling(checkName runstate.Requirement, r disruption.Recovery) record.RequirementResult {
	return runstate.NewRequirement(checkName, r.Cluster, record.NotJudged,
		"the view of %s had stalled %d times in %s, and its limit of %s takes too long to wait for; set a shorter one with --within %s=30s",
		r.Cluster, len(r.Stalls), r.Waited.Round(time.Second), r.Limit.Round(time.Second), r.Fault)
}
