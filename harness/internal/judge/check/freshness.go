package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Freshness requires that a view never exceeds its staleness limit; see [record.Record.Allowed]. This is the check that enforces the
// failover bound. If a view becomes too stale while only other clusters have a fault, [Isolation] reports it instead.
type Freshness struct{}

// Name is "freshness".
func (Freshness) Name() string { return rule.Freshness }

func (o Freshness) judge(m *manager) []record.Verdict {
	if v, ok := o.judgeObjectWatches(m); ok {
		return only(v)
	}
	if why := m.noViewReason(); why != "" {
		return only(skipped(o, why))
	}

	v, dropped := o.judgeFailoverBound(m), o.judgeDrops(m)
	switch {
	case v.Outcome == record.Failed:
		return append(only(v), dropped...)
	case len(dropped) > 0:
		return dropped
	}
	return only(v)
}

// judgeFailoverBound decides whether the manager met the failover bound, which [record.Record.LimitFor] defines. The manager can miss the
// bound in two ways:
//
//   - At some time, the view exceeded its staleness limit. If only other clusters had a fault then, [Isolation] reports that instead.
//   - The user set a limit for a fault, and the view had not recovered when that limit expired.
//
// Nothing else counts as a miss. In particular, the run does not fail merely because a scenario's RequireRecovery timed out, or because the
// RECOVERY column exceeds a BOUND that the user did not set.
func (o Freshness) judgeFailoverBound(m *manager) record.Verdict {
	ages, _ := judgeStaleness(m)
	late := m.missedUserLimits()
	isUnexcused := func(stale record.Violation) bool {
		return !slices.ContainsFunc(late, func(r disruption.Recovery) bool { return m.isExplainedByInfeasibleLimit(r, stale) })
	}

	switch {
	case slices.ContainsFunc(ages.periods, isUnexcused):
		return ages.staleVerdict(o, m)
	case len(late) > 0:
		return o.userLimitVerdict(late)
	case !ages.checked:
		return skipped(o, "the manager never had a cluster except while starting or recovering")
	}

	v := passed(o, "%s%s", ages.marginWithUserLimit(m.Timing.Within), describeUncheckedStaleness(m))
	if faults := m.slowFaults(); len(faults) > 0 {
		v.Rule = rule.SlowRecovery
		v.Trigger = strings.Join(faults, " ")
	}
	return v
}

// judgeStaleness compares the staleness of the view with its limit in every tenure, and divides the results between [Freshness] and
// [Isolation]. Each missing update counts as at most one violation, however long it stays missing.
//
// A violation belongs to Isolation if only other clusters had a fault when the limit was first exceeded, and this cluster was not disrupted
// when the update was committed. Every other violation belongs to Freshness.
func judgeStaleness(m *manager) (freshness, isolation limitCheck) {
	for _, t := range m.tenures {
		for _, update := range groupByUpdate(segments(t.stalenessIgnoringDrops())) {
			var found limitCheck
			found.add(t, update, t.checkedLimit)
			switch {
			// An update that was shown in time only adds to the margin that a pass reports. Each check gets the times that it covers.
			case found.violations == 0:
				freshness.add(t, update, t.freshnessLimit)
				isolation.add(t, update, t.isolationLimit)
			case t.hasOnlyOtherFaults(found.worst.measuredAt) && !t.disrupted.Contains(update[0].since):
				isolation.add(t, update, t.checkedLimit)
			default:
				freshness.add(t, update, t.checkedLimit)
			}
		}
	}
	return freshness, isolation
}

// hasOnlyOtherFaults reports whether, at the given time, another cluster had a fault and the tenure's cluster had none.
func (t *tenure) hasOnlyOtherFaults(at time.Duration) bool {
	return t.otherFaults.Contains(at) && !t.faults.Contains(at)
}

// isolationLimit is like checkedLimit, but returns false unless only other clusters had a fault at the given time.
func (t *tenure) isolationLimit(at time.Duration) (record.Limit, bool) {
	l, ok := t.checkedLimit(at)
	return l, ok && t.hasOnlyOtherFaults(at)
}

// freshnessLimit is like checkedLimit, but returns false if only other clusters had a fault at the given time.
func (t *tenure) freshnessLimit(at time.Duration) (record.Limit, bool) {
	l, ok := t.checkedLimit(at)
	return l, ok && !t.hasOnlyOtherFaults(at)
}

// noViewReason returns the reason why the manager's staleness cannot be judged, or "" if it can.
func (m *manager) noViewReason() string {
	switch {
	case len(m.Kinds) == 0:
		return "the manager shows nothing"
	case m.Viewless && !m.followsFrom(0), m.stoppedFollowing():
		advice := runstate.AdviceIf(m.Outlives, "; if it begins to later, give it time with --ready-within or --poll")
		return "the client followed no key that could be updated" + advice
	}
	return ""
}

// hasLimitedFault reports whether the failover bound of any fault in the run was set by the user.
func (m *manager) hasLimitedFault() bool {
	return slices.ContainsFunc(m.Faults, func(f record.Fault) bool { return f.Bound.Name == record.UserLimit })
}

// missedUserLimits returns the recoveries that took longer than a limit set by the user.
func (m *manager) missedUserLimits() []disruption.Recovery {
	if !m.hasLimitedFault() {
		return nil
	}
	return slices.DeleteFunc(m.AllRecoveries(""), func(r disruption.Recovery) bool { return !r.Late || r.Bound != record.UserLimit })
}

// isExplainedByInfeasibleLimit reports whether the view was too stale only because the user's limit for the recovery r was impossible to
// meet, meaning that even the control client missed it. That explanation holds only until the view recovered, and no longer than the
// default failover bound.
func (m *manager) isExplainedByInfeasibleLimit(r disruption.Recovery, stale record.Violation) bool {
	if r.IsFeasible() || stale.Cluster != r.Cluster {
		return false
	}
	excused := min(r.Took, disruption.WithoutUserLimit(m.Timing).FailoverBound(1))
	return r.From <= stale.From && stale.To <= r.From+excused
}

// describeUncheckedStaleness returns a note to append to a passed verdict if the view became very stale while it had no limit, such as
// during an outage. Very stale means staler than one fault can explain; see [bound.Bounds.FaultEstimate]. Otherwise it returns "".
func describeUncheckedStaleness(m *manager) string {
	oldest, text := m.Bounds().FaultEstimate(), ""
	for _, t := range m.tenures {
		for _, p := range t.staleness() {
			l, ok := t.limitAt(p.At)
			hasNoLimit := ok && l.Any
			if hasNoLimit && !l.Start && p.Staleness > oldest {
				oldest, text = p.Staleness,
					fmt.Sprintf("; a view of %s was %s old, which was excused (%s)", t.cluster, brief(p.Staleness), l.Why)
			}
		}
	}
	return text
}

// userLimitVerdict returns the verdict for recoveries that missed the user's limit. The manager fails if the control client met the limit
// in at least one of them. Otherwise no client could have met the limit, and the run is not judged.
func (o Freshness) userLimitVerdict(late []disruption.Recovery) record.Verdict {
	if i := slices.IndexFunc(late, disruption.Recovery.IsFeasible); i >= 0 {
		r := late[i]
		return failed(o, rule.PromisedRecovery, r.Cluster, r.From+r.Limit,
			"the view of %s was not fresh again %s after %s, despite the manager's promise", r.Cluster, brief(r.Limit), r.Event)
	}

	r := late[0]
	text := fmt.Sprintf("the limit of %s is too short to judge: after %s, etcd needed %s to deliver current data",
		brief(r.Limit), r.Event, brief(r.Control))
	if r.Control <= r.Limit {
		text += fmt.Sprintf(", and the view is observed up to %s later", brief(r.Lag))
	}
	return record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Evidence: text, Cluster: r.Cluster, At: r.From + r.Limit}
}
