package check

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the deadlines that decide how long a run waits for a view. None of them fails a run; the staleness limit does that.
// Each deadline builds on those before it:
//
//  1. record.Record.Deadline is when the manager's time to start or recover ends. Each new outage postpones it, without limit.
//  2. recoveryDeadline is Deadline, capped at one startup time or recovery period after the wait began. Most waits count from it.
//  3. updateDeadline ends the wait for the view to show an update. It is Deadline, capped at maxPostponements failover bounds after
//     recoveryDeadline, plus a load interval and the steady-state staleness limit.
//
// The last two apply afterwards, while the run waits to see whether a recovery lasts; see lasting.go:
//
//  4. derivedDeadline is when the failover bound of one recovery ends, without regard to a user limit.
//  5. holdLimit ends the wait for a view that keeps stalling. Its cutoff is normally bound.Bounds.Overtime after derivedDeadline. A longer
//     user limit takes the place of derivedDeadline, but only up to recoveryDeadline.

// maxPostponements limits, in failover bounds, how far new outages may postpone the end of a wait. Each outage gives the manager more time
// to recover. On an overloaded link the control client has one outage after another, so without this limit the run would never end.
const maxPostponements = 8

// recoveryDeadline returns when the manager must have recovered from everything that happened before the wait w began. It is
// [record.Record.Deadline] with a cap: at most one startup time or one recovery period after the start of the wait, whichever is longer.
// Without the cap, each new outage would postpone the deadline.
func (t *tenure) recoveryDeadline(w Wait) time.Duration {
	limit := w.From + t.StartBound(t.cluster)
	for _, s := range slices.Concat(t.times.FailoverWindows, t.times.Recovery) {
		limit = max(limit, w.From+s.Length())
	}
	return min(t.Deadline(t.cluster, w.From), limit)
}

// latestRecoveryDeadline returns the latest recoveryDeadline of the tenures, or the start of the wait if that is later.
func latestRecoveryDeadline(all []*tenure, w Wait) time.Duration {
	due := w.From
	for _, t := range all {
		due = max(due, t.recoveryDeadline(w))
	}
	return due
}

// updateDeadline returns when to stop waiting for the view to show an update. If the view shows none by then, it has exceeded its staleness
// limit, unless repeated outages have postponed that limit beyond maxPostponements.
func (t *tenure) updateDeadline(w Wait) time.Duration {
	margin := t.Bounds().SteadyStateLimit() + t.Timing.Load
	// If the view comes from a probe that is failing, its steady-state limit grows for as long as the probe fails. Using that limit would
	// postpone the deadline forever. [Availability] waits for the probe instead.
	if !ProbeViewFails(t.Record) {
		margin = t.SteadyStateLimit(t.cluster, t.End) + t.Timing.Load
	}
	// In real time, a control read that is still in flight may yet reveal an outage, so wait until that read has ended.
	if !t.Timing.Virtual() {
		margin = max(margin, disruption.ControlTimeout(t.Timing))
	}
	deadline := t.Deadline(t.cluster, w.From)
	if deadline == t.End {
		deadline = t.recoveryDeadline(w)
	}
	deadline = min(deadline, t.recoveryDeadline(w)+maxPostponements*t.Bounds().FailoverBound(1))
	// Wait for at least an election and the default failover bound, even if the user's limit is shorter. Otherwise the scenario could heal
	// the fault in the middle of the election, which would look like an outage.
	if t.hasLimitedFault() {
		deadline = max(deadline, min(t.lastFaultChange(), w.From)+disruption.WithoutUserLimit(t.Timing).FaultEstimate())
	}
	return deadline + margin
}

// derivedDeadline returns when the failover bound of the recovery r ends. If r has a user limit, it uses the default bound instead.
// Otherwise it uses r.Limit, which outages may have extended, but at most maxPostponements default bounds.
func (t *tenure) derivedDeadline(r disruption.Recovery) time.Duration {
	if r.Bound == record.UserLimit {
		return r.From + disruption.WithoutUserLimit(t.Timing).FailoverBound(1)
	}
	return r.From + min(r.Limit, maxPostponements*t.Bounds().FailoverBound(1))
}

// holdLimit returns when the run stops waiting for a view that keeps stalling. In virtual time, there is normally no limit until a stall
// has ended after the cutoff, and then the wait ends at once.
func (t *tenure) holdLimit(r disruption.Recovery, w Wait) time.Duration {
	overtime := t.Bounds().Overtime()
	deadline := max(t.derivedDeadline(r), min(r.From+r.Limit, t.recoveryDeadline(w)))
	cutoff := cmp.Or(w.Until, deadline+overtime)

	switch {
	// No view can recover during an outage. Wait only long enough to see whether the control client was merely reconnecting.
	case t.inOutage():
		return w.From + disruption.ControlTimeout(t.Timing)
	case r.Tolerated && !t.Timing.Virtual():
		return w.From
	case r.Tolerated:
		return t.derivedDeadline(r) + overtime
	case !t.Timing.Virtual():
		return cmp.Or(w.Until, min(cutoff, w.From+maxRealTimeHold))
	case slices.ContainsFunc(r.Stalls, func(s disruption.Stall) bool { return s.To > cutoff }):
		return w.From
	}
	return math.MaxInt64
}
