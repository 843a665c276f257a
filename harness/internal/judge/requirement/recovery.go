package requirement

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/scenario"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// recovery requires that the view has recovered from the fault within its limit: the failover bound.
func recovery(r *record.Record, q scenario.Requirement) record.Expectation {
	e := timeRecovery(run.Recovery, r, q)
	if e.Outcome == record.Failed {
		e.Evidence += ": " + r.Situation(q.Cluster, r.End)
	}
	return e
}

// measurement times a recovery, and never fails.
func measurement(r *record.Record, q scenario.Requirement) record.Expectation {
	e := timeRecovery(run.Measured, r, q)
	e.Outcome = record.NotAsked
	return e
}

// timeRecovery compares the worst recovery with its limit.
func timeRecovery(name run.Requirement, rec *record.Record, q scenario.Requirement) record.Expectation {
	r := worstRecovery(rec, q)
	took := record.Stamp(r.Took)
	limit := record.Stamp(r.Limit)

	var e record.Expectation
	switch {
	case r.Took < 0 && r.IsStalling() && !r.Late:
		e = StillStalling(name, r)
	case r.Took < 0:
		e = run.Expectation(name, q.Cluster, record.Failed, "%s not fresh again within %s", q.Cluster, limit)
	case r.Took > r.Limit:
		e = run.Expectation(name, q.Cluster, record.Failed, "%s stayed fresh only after %s, allowed %s", q.Cluster, took, limit)
	default:
		e = run.Expectation(name, q.Cluster, record.Passed, "%s fresh again after %s of %s allowed", q.Cluster, took, limit)
	}

	e.Fresh = true
	e.Took = r.Took
	e.Bound = r.Limit
	e.Waited = max(r.Limit, min(r.Waited, rec.Bounds().Overtime()))
	return e
}

// worstRecovery returns the first late recovery of a cluster's view since the fault began, or else the slowest. If the fault does not
// concern the cluster, the view has until the requirement's deadline.
func worstRecovery(rec *record.Record, q scenario.Requirement) trouble.Recovery {
	took := func(since time.Duration) time.Duration {
		from := max(since, q.Fault.Active) // an update from before the fault took effect proves nothing
		if took, fresh := rec.Recovery(q.Cluster, from); fresh {
			return took + from - since
		}
		return -1
	}
	whole := trouble.Recovery{Limit: q.Deadline - q.Fault.From, Took: took(q.Fault.From), Waited: rec.End - q.Fault.From}
	if promised := q.Fault.Promised; promised > 0 && whole.Took <= promised {
		whole.Limit = promised
	}

	worst := trouble.Recovery{Took: -1}
	for _, r := range rec.AllRecoveries(q.Cluster) {
		r.Took = r.Lasting()
		last := r.End() == rec.End
		switch {
		case r.From < q.Fault.From:
			continue
		case r.Late && !last: // a later change may have helped
			r.Took = max(r.Took, took(r.From))
			return r
		case r.Late, last && r.Took < 0 && len(r.Stalls) > 0:
			return r
		case last: // the time since earlier changes counts too, but only a derived bound grows to make room for it
			since := max(r.Since, q.Fault.From)
			total := took(since)
			if total > r.Limit && r.Bound != record.Promised {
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

// StillStalling returns the outcome for a view that the run could not follow up to its limit.
func StillStalling(oracle run.Requirement, r trouble.Recovery) record.Expectation {
	return run.Expectation(oracle, r.Cluster, record.NotJudged,
		"the view of %s had stalled %d times in %s, and its limit of %s takes too long to wait for; set a shorter one with --within %s=30s",
		r.Cluster, len(r.Stalls), r.Waited.Round(time.Second), r.Limit.Round(time.Second), r.Fault)
}
