package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Answers returns what a run has shown about each limit that applies to its managers. failures are the run's failed verdicts. They decide
// which limits are broken, and the record only supplies the figures.
func Answers(r *record.Record, failures []record.Verdict) (all []clause.Answer) {
	hasFailed := func(broken string) bool {
		return slices.ContainsFunc(failures, func(v record.Verdict) bool { return v.Rule == broken })
	}

	managers := newManagers(r)
	for _, m := range managers {
		all = append(all, m.failoverAnswers(failures)...)
		all = append(all, m.idleAnswers(failures)...)
		if slices.ContainsFunc(m.Keys, func(k record.Keys) bool { return k.Own > 0 }) {
			all = append(all, m.lapseAnswers(clause.KeyBack, m.keyLapses(), hasFailed(rule.KeyOverLimit))...)
		}
	}
	if first := managers[0]; len(first.Owned) > 0 {
		all = append(all, first.lapseAnswers(clause.Takeover, first.lockLapses(), hasFailed(rule.TakeoverOverLimit))...)
	}
	return clause.Worst(all)
}

// failoverAnswers returns an answer for each recovery of the manager's views.
func (m *manager) failoverAnswers(failures []record.Verdict) []clause.Answer {
	if m.noViewReason() != "" {
		return nil
	}

	general := clause.Clause{Kind: clause.Failover, Limit: format.Ms(m.Bounds().FailoverBound(1)), Derived: m.Timing.Within == 0}
	all := []clause.Answer{{Clause: general, State: clause.NotTested}}
	hasFailed := slices.ContainsFunc(failures, func(v record.Verdict) bool {
		isOfView := v.Check == rule.Freshness || v.Check == rule.Isolation
		return isOfView && max(v.Manager, 1) == m.Manager && !rule.NeedsOldBuild(v.Rule)
	})
	for _, r := range m.timedRecoveries() {
		if a, ok := m.recoveryAnswer(r, general, hasFailed); ok {
			all = append(all, a)
		}
	}

	// A view can also be too stale when it is not recovering from a fault.
	if hasFailed && !slices.ContainsFunc(all, func(a clause.Answer) bool { return a.State == clause.Broken }) {
		all = append(all, m.stalenessAnswer(general))
	}
	return all
}

// timedRecoveries returns the recoveries of the manager's views. Like the column RECOVERY, the time of the slowest includes the wait for
// an update that proves the recovery. Computing that for each recovery would take too long.
func (m *manager) timedRecoveries() []disruption.Recovery {
	all := m.AllRecoveries("")
	if len(all) == 0 {
		return nil
	}

	slices.SortStableFunc(all, func(a, b disruption.Recovery) int { return cmp.Compare(b.Took, a.Took) })
	slowest := &all[0]
	if took := m.TimeRecovery(*slowest, slowest.From).Took; slowest.Late || took <= slowest.Limit {
		slowest.Took = max(slowest.Took, took)
	}
	return all
}

// recoveryAnswer returns the answer for one recovery, or false if the recovery does not measure the manager. general is the clause for
// the faults that have no user limit of their own, and hasFailed says whether the run has failed because of a stale view.
func (m *manager) recoveryAnswer(r disruption.Recovery, general clause.Clause, hasFailed bool) (_ clause.Answer, ok bool) {
	a := clause.Answer{Clause: general, State: clause.Held, Took: format.Ms(r.Took)}
	limit := format.Ms(r.Limit)
	switch {
	case r.Bound == record.UserLimit && r.Fault != runstate.SelfExitFault:
		a.Clause = clause.Clause{Kind: clause.Failover, Limit: limit, Fault: m.ownLimitOf(r.Fault, r.Limit)}
	case limit != general.Limit:
		a.Allowed = limit
	}

	// An outage makes every client slow, so a recovery that has waited for one does not measure this client.
	outages := disruption.Union(m.disruptionsOf(r.Cluster).Outages)
	hadOutage := outages.Overlaps(span{From: r.From, To: r.From + max(r.Took, 0)}) && !r.Healed
	switch {
	case r.Tolerated:
		a.Took = 0
		for _, stall := range r.Stalls {
			if stall.Age <= r.Limit { // a longer stall is due to an outage
				a.Took = max(a.Took, format.Ms(stall.Age))
			}
		}
	case r.Late:
		a.State = clause.Broken
		if !hasFailed { // even the control client was late
			a.State = clause.NotTested
		}
		if r.Lasting() < 0 {
			a.Took = format.Ms(r.Waited)
			a.Unfinished = true
		}
	case r.Lasting() < 0: // the view was still stale at the next step of the run
		a.State = clause.NotTested
		a.Took = format.Ms(r.MaxAge())
		return a, !outages.Overlaps(span{From: r.From, To: r.End()})
	case r.NoUpdates || hadOutage:
		return a, false
	case r.Took > r.Limit:
		a.State = clause.NotTested
	}
	return a, true
}

// stalenessAnswer returns the answer for a view that exceeded its staleness limit although no recovery was late.
func (m *manager) stalenessAnswer(general clause.Clause) clause.Answer {
	a := clause.Answer{Clause: general, State: clause.Broken, Took: format.Ms(m.MaxStaleness())}
	freshness, isolation := judgeStaleness(m)
	worst := freshness.worst
	if isolation.worst.excess > worst.excess {
		worst = isolation.worst
	}
	if limit := format.Ms(worst.worstLimit.Max); worst.excess > 0 {
		a.Took = limit + format.Ms(worst.excess)
		if limit != general.Limit {
			a.Allowed = limit
		}
	}
	return a
}

// lapseAnswers returns an answer for each lapse of a key or a lock. hasFailed says whether the run has failed because of such a lapse.
func (m *manager) lapseAnswers(kind clause.Kind, lapses []lapse, hasFailed bool) (all []clause.Answer) {
	if m.Timing.Within > 0 {
		all = append(all, clause.Answer{Clause: clause.Clause{Kind: kind, Limit: format.Ms(m.Timing.Within)}, State: clause.NotTested})
	}

	for _, l := range lapses {
		a := clause.Answer{
			Clause: clause.Clause{Kind: kind, Limit: format.Ms(l.limit), Fault: l.fault},
			Took:   format.Ms(l.took), Unfinished: l.To >= l.tenure.To, TTL: format.Ms(l.ttl),
		}
		if l.took > l.limit && !l.isOverLimit() {
			a.Allowed = format.Ms(l.allowed())
		}
		switch {
		case l.isOverLimit() && hasFailed:
			a.State = clause.Broken
		case !l.isOverLimit() && !a.Unfinished:
			a.State = clause.Held
		default:
			a.State = clause.NotTested
		}
		all = append(all, a)
	}
	return all
}

// idleAnswers returns the answer on the idle timeout, if the manager declares one and has had a watch.
func (m *manager) idleAnswers(failures []record.Verdict) []clause.Answer {
	hasWatch := slices.ContainsFunc(m.Watches, func(w record.Watch) bool { return !m.IsLockWatch(w) })
	if m.Timing.IdleTimeout == 0 || !hasWatch {
		return nil
	}

	a := clause.Answer{Clause: clause.Clause{Kind: clause.IdleTimeout, Limit: format.Ms(m.Timing.IdleTimeout)}, State: clause.Held}
	i := slices.IndexFunc(failures, func(v record.Verdict) bool { return v.Check == rule.IdleTimeout })
	switch {
	case i < 0:
		fired, _ := m.firedAfter()
		a.Took = format.Ms(fired)
		a.Quiet = format.Ms(m.longestQuiet())
	case failures[i].Rule == rule.MissedTimeout:
		a.State = clause.Late
	case failures[i].Trigger == rule.QuietCluster:
		a.State = clause.FalseAlarm
	default:
		a.State = clause.Early
	}
	return []clause.Answer{a}
}

// longestQuiet returns the longest time for which a healthy cluster had no updates for a watch. It returns zero unless that was long enough
// for the idle timeout to fire wrongly.
func (m *manager) longestQuiet() (longest time.Duration) {
	for _, t := range m.tenures {
		log := m.DeliveryLog(t.cluster)
		for _, pause := range t.healthyPauses() {
			// The last updates arrive a little after the pause has begun.
			isQuiet := log != nil && log.HasQuietWatch(pause.From+m.Timing.IdleTimeout/2, pause.To-1)
			if isQuiet && pause.Length() > m.Timing.IdleTimeout {
				longest = max(longest, pause.Length())
			}
		}
	}
	return longest
}
