package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// The checks allow a manager extra time during an outage and after a fault. That allowance can hide a real bug, so a manager that needed it
// has not always been tested. This file finds such cases, and reports them as "not tested".

// untested returns a "not tested" verdict for each check that did not fail, but only because an outage or a fault excused a suspiciously
// long delay.
func (m *manager) untested(judged []record.Verdict) (verdicts []record.Verdict) {
	for _, doubt := range []struct {
		check Check
		name  string
		find  func(*tenure) string
	}{
		{Freshness{}, runstate.Recovery.String(), (*tenure).excusedStall},
		{Isolation{}, Isolation{}.Name(), (*tenure).excusedCoupling},
		{IdleTimeout{}, runstate.IdleTimeoutReported.String(), (*tenure).excusedSilence},
		{OwnKeys{}, OwnKeys{}.Name(), (*tenure).excusedAbsence},
		{OneOwner{}, OneOwner{}.Name(), (*tenure).excusedVacancy},
	} {
		if m.Beside > 0 || !m.isJudgedBy(doubt.check) || hasFailed(judged, doubt.check) {
			continue
		}

		for _, t := range m.tenures {
			if why := doubt.find(t); why != "" {
				v := record.Verdict{
					Check: doubt.name, Outcome: record.Skipped, Rule: rule.Untested, Finding: rule.Excused, Cluster: t.cluster,
					Evidence: why,
				}
				verdicts = append(verdicts, m.labelWithManager(v))
				break
			}
		}
	}
	return verdicts
}

// abandonedKeys returns a "not tested" verdict if the manager deleted or revoked an own key that was already lost, and did not write it
// again in time. The harness cannot know whether the manager meant to give that key up.
func (m *manager) abandonedKeys() []record.Verdict {
	f := judgeAbsences(m, func(s absence) bool { return s.isCleanup })
	if f.violations == 0 || !m.isJudgedBy(OwnKeys{}) {
		return nil
	}

	v := skipped(OwnKeys{}, fmt.Sprintf("whether it meant to give up a lost key: %s for %s after the client deleted it "+
		"or revoked its lease", f.worst.what, f.worst.formatLength()))
	v.Rule = rule.Untested
	v.Finding = rule.OwnKeyAbandoned
	v.Cluster = f.worst.cluster
	return only(m.labelWithManager(v))
}

func hasFailed(judged []record.Verdict, o Check) bool {
	return slices.ContainsFunc(judged, func(v record.Verdict) bool { return v.Check == o.Name() && v.Outcome == record.Failed })
}

// excusedStall describes a stall that went unchecked because of an outage, although the control client's watch had received an update long
// before. It returns "" if there was no such stall.
func (t *tenure) excusedStall() string {
	if t.noViewReason() != "" {
		return ""
	}

	for _, p := range t.staleness() {
		during, isUnreadable := disruption.Union(t.times.Outages).At(p.At)
		if !isUnreadable || p.Staleness <= t.Bounds().FaultEstimate() {
			continue
		}

		if t.times.GotUpdate(span{From: p.At - p.Staleness, To: p.At - t.Bounds().FaultEstimate()}) {
			return fmt.Sprintf("failover, since %s from %s to %s, while the view of %s was stalling",
				during.Why, record.Stamp(during.From), record.Stamp(during.To), t.cluster)
		}
	}
	return ""
}

// excusedCoupling describes a stall that a fault in another cluster may have caused, or returns "" if there was none. Such a stall was
// allowed only because the view's own cluster had a fault too, although the members that served the manager's watches were healthy.
func (t *tenure) excusedCoupling() string {
	if t.noViewReason() != "" || len(t.otherFaults) == 0 {
		return ""
	}

	disruptions := t.times.MemberDisruptions()
	for _, p := range t.staleness() {
		limit, isChecked := t.checkedLimit(p.At)
		isExcused := isChecked && t.times.SteadyStateLimit(p.At) < p.Staleness && p.Staleness <= limit.Max
		stall := span{From: p.At - p.Staleness, To: p.At}
		explains := func(u span) bool { return (spans{u}).Overlaps(stall) && t.mayDependOn(u.Why, stall) }
		if isExcused && t.otherFaults.Overlaps(stall) && !slices.ContainsFunc(disruptions, explains) {
			return fmt.Sprintf("isolation, since the view of %s stalled at %s during another cluster's fault, but had time to recover (%s)",
				t.cluster, record.Stamp(stall.From), limit.Why)
		}
	}
	return ""
}

// mayDependOn reports whether the view may have depended on a member during the period, because that member served one of the manager's
// watches. A manager without watches may read from any member.
func (t *tenure) mayDependOn(member string, during span) bool {
	return len(t.Watches) == 0 || slices.ContainsFunc(t.Watches, func(w record.Watch) bool {
		// A stall begins only with the next update, so a watch that was closed up to one load interval earlier may have caused it.
		wasOpen := w.Opened <= during.To && during.From-t.Timing.Load <= t.Ended(w.Closed)
		return w.Cluster == t.cluster && w.Member == member && wasOpen
	})
}

// excusedSilence describes a watched key range that a fault kept silent for longer than the idle timeout, even if the manager reconnected
// meanwhile. It returns "" if there was none. A silence is ignored if the view showed an error in time, unless the manager's idle timeout
// apparently fired for another watch and left this range silent.
func (t *tenure) excusedSilence() string {
	log := t.DeliveryLog(t.cluster)
	if log == nil || t.Timing.IdleTimeout == 0 {
		return ""
	}

	late := t.Bounds().IdleLate()
	due := t.Timing.IdleTimeout + late
	// Only faults that drop responses count. A member that is down or refuses connections breaks the stream, and a manager can detect that
	// without an idle timer.
	var silenced spans
	for _, cut := range t.times.Cut {
		if cut.DropsResponses {
			silenced = disruption.Union(silenced, []span{cut.Span})
		}
	}

	for _, quiet := range log.Silences(t.To) {
		during := span{From: quiet.From, To: quiet.To}
		deadline := during.From + due
		isDue := during.To > deadline && silenced.Overlaps(span{From: deadline, To: during.To})
		if !isDue || during.From < t.From || t.IsLockWatch(record.Watch{Key: quiet.Key}) {
			continue
		}

		hasError := slices.ContainsFunc(t.Errors, func(e record.ViewError) bool {
			return e.Cluster == t.cluster && (spans{{From: during.From, To: deadline}}).Contains(e.At)
		})
		endsOther := slices.ContainsFunc(log.Watches, func(w delivery.Watch) bool {
			isEarly := w.Cancelled && during.From < w.Closed && w.Closed < during.To-due
			return isEarly && hasIdleReport(t.manager, t.cluster, span{From: w.Closed - late, To: w.Closed + late})
		})
		if !hasError || endsOther {
			return fmt.Sprintf("whether its watch of %s has an idle timer that fires in time: it got nothing for %s",
				quiet.Range, brief(during.Length()))
		}
	}
	return ""
}

// excusedAbsence describes an own key that was missing for too long while the manager could have written it, or returns "" if there was
// none. [OwnKeys] restarts its clock whenever a fault starts or ends, so a brief second fault can keep that check from failing. This
// function instead adds up all periods in which the key could be written. A period in which no lease could be held is added too, if the key
// was already missing when that period began.
func (t *tenure) excusedAbsence() string {
	for _, s := range t.missingKeys() {
		causes := slices.DeleteFunc(slices.Clone(t.cannotRenew), func(u span) bool { return u.From > s.from })
		unwritable := disruption.Union(causes, t.times.Outages, t.times.ReadOnly, t.times.ClientFaults, t.startup())
		var writable time.Duration
		for _, part := range unwritable.Without(span{From: s.from, To: s.to}) {
			writable += part.Length()
			if writable > t.Bounds().Registered()+t.keyPollLag() {
				return fmt.Sprintf("whether a key returns in time: %s for %s, but the time allowed after each fault excused that",
					s.what, brief(s.to-s.from))
			}
		}
	}
	return ""
}

// excusedVacancy describes a period in which a wanted lock had no owner for longer than a takeover may take, or returns "" if there was
// none. [OneOwner] restarts its clock after each outage and each failover window, so it can pass however long the period was.
func (t *tenure) excusedVacancy() string {
	all, limit := ownerships(t.all), t.Bounds().Takeover()
	if len(all) == 0 || t.Timing.LeaseTTL == 0 {
		return ""
	}

	for _, prefix := range t.LockPrefixes {
		for _, s := range t.vacancies(all, prefix) {
			if s.to-s.from > limit {
				return fmt.Sprintf("whether it takes over within %s: no client owned %s for %s from %s on, but an outage or the time "+
					"allowed after a fault excused that", brief(limit), s.what, brief(s.to-s.from), record.Stamp(s.from))
			}
		}
	}
	return ""
}
