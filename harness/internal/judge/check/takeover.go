package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// needs implements [needer]. It keeps the run going through each step of a takeover: the owner loses the lock, a successor claims it, and
// the successor does some work. [OwnKeys] waits for the successor to renew its lease.
func (o OneOwner) needs(m *manager, w Wait) []Need {
	m = m.derived()
	switch {
	case w.Stage == StageOwner:
		return []Need{{What: "an owner", Until: m.takeoverDeadline(w), Fixed: true}}
	case w.Stage == StageTakeover && w.Manager > 0 && !m.takenOver(w):
		return []Need{{
			What: "a standby to take over", Until: m.takeoverDeadline(w), Always: !m.isBlackBox(),
			Untested: fmt.Sprintf("no standby had taken over from instance %d by %s", w.Manager, record.Stamp(m.End)),
		}}
	case w.Stage == StageTakeover:
		return m.workNeeds(w.Cluster)
	case awaitsDelayedEffects(w):
		return slices.Concat(m.leaderNeeds(w), m.successorNeeds(w), m.workNeeds(""), o.replicaNeeds(m, w))
	}
	return nil
}

// takeoverDeadline returns the time by which a lock must have an owner. If any manager has claimed a lock in the cluster before, the
// managers first get their time to start or recover.
func (m *manager) takeoverDeadline(w Wait) time.Duration {
	claimed := slices.ContainsFunc(m.all, func(one *manager) bool { return len(one.claimsIn(w.Cluster)) > 0 })
	if !claimed {
		return w.From + m.Bounds().Takeover()
	}
	return latestRecoveryDeadline(m.openTenures(w.Cluster), w) + m.Bounds().Takeover() + m.Bounds().DeliveryTime()
}

// leaderNeeds keeps a fault active until the managers' recovery deadline, because a leader that still renews its lease may yet step down
// when its other requests time out. It then waits for one more result of the --leads command, since that command may hang, and its last
// result may be out of date.
func (m *manager) leaderNeeds(w Wait) []Need {
	if w.Stage != StageFault || m.Lock.Cluster != w.Cluster {
		return nil
	}
	due := latestRecoveryDeadline(m.openTenures(w.Cluster), w)
	switch {
	case m.End < due:
		return []Need{{What: "the end of the time to recover", Until: due}}
	case m.leadsByCommand() && !m.workedSince(due) && len(m.successorNeeds(w)) == 0:
		return []Need{{What: "the leader to answer --leads", Until: due + m.Bounds().Election()}}
	}
	return nil
}

// successorNeeds keeps the run going while a lock has lost its owner and has no new one, until the takeover is overdue. A lock that is
// taken anew for each job only has to be taken once more, and may be free after that.
func (m *manager) successorNeeds(w Wait) (needs []Need) {
	if len(m.LockPrefixes) == 0 {
		return nil
	}
	b, all := m.Bounds(), ownerships(m.all)
	for _, c := range m.Clusters {
		current := m.openTenures(c.Name)
		for _, prefix := range m.LockPrefixes {
			since, vacant := m.vacantSince(all, c.Name, prefix, w.From)
			if !vacant {
				continue
			}
			due := latestRecoveryDeadline(current, w)
			// Cap the start of the wait, or owners that keep coming and going would prolong the run forever.
			from := min(max(due, since), due+b.Expiry()+b.Registered())
			needs = append(needs, Need{What: "a new owner", Until: from + b.Takeover() + b.DeliveryTime(), Always: !m.isBlackBox()})
		}
	}
	return needs
}

// vacantSince returns when the last claim to the lock under prefix ended. vacant is false if the lock was never claimed, or if a running
// manager holds it. It is also false for a lock that is taken anew for each job, if it has been taken since waitBegan.
func (m *manager) vacantSince(all []*ownership, cluster, prefix string, waitBegan time.Duration) (since time.Duration, vacant bool) {
	current := m.openTenures(cluster)
	for _, o := range all {
		if o.Cluster != cluster || !strings.HasPrefix(o.Key, prefix) {
			continue
		}

		ownerRuns := slices.ContainsFunc(current, func(t *tenure) bool { return t.manager == o.owner })
		held := ownerRuns && o.to >= m.End
		takenAgain := !o.isLeader && o.From >= waitBegan
		if held || takenAgain {
			return 0, false
		}
		since, vacant = max(since, o.to), true
	}
	return since, vacant
}

// workNeeds keeps the run going after the lock has changed hands, until an instance has done some work. Only then can the run reveal a
// former holder that keeps working.
func (m *manager) workNeeds(cluster string) []Need {
	turns := m.Turns()
	hasNewHolder := len(turns) >= 2 && turns[len(turns)-1].To < 0
	if !hasNewHolder || cluster != "" && cluster != m.Lock.Cluster {
		return nil
	}
	calm, last := m.Bounds().DeliveryTime(), turns[len(turns)-1].From
	// If the lock changes hands quickly, waiting for the latest holder might never end. Wait from the earliest recent takeover instead.
	at := turns[1+slices.IndexFunc(turns[1:], func(t record.Turn) bool { return t.From >= last-6*calm })].From
	worked := m.workedSince(at - calm)
	if worked && m.End > at+3*calm {
		return nil
	}
	need := Need{What: "the new holder of the lock to work", Until: at + m.Bounds().Takeover()}
	if !worked && !m.leadsByCommand() {
		need.Untested = fmt.Sprintf("the lock changed hands at %s, and no instance printed a line of work in the %s after that",
			record.Stamp(at), record.Stamp(m.End-at))
	}
	return []Need{need}
}

// workedSince reports whether any instance has acted as the leader after an instant.
func (m *manager) workedSince(at time.Duration) bool {
	return slices.ContainsFunc(m.all, func(one *manager) bool { return len(one.Work) > 0 && one.Work[len(one.Work)-1].To > at })
}

// leadsByCommand reports whether the harness identifies the leader by running the --leads command, rather than from the program's output.
func (m *manager) leadsByCommand() bool {
	return slices.ContainsFunc(m.Work, func(w record.Work) bool { return w.Line == "" })
}

// takenOver reports whether another manager has taken over a lock from the manager w.Manager, and has held it at some time during the wait.
// The takeover may precede the wait, if it came after the first fault or after the former owner's Close.
func (m *manager) takenOver(w Wait) bool {
	var former, others []record.Ownership
	since := w.From
	for _, one := range m.all {
		if one.Manager == w.Manager {
			former, since = one.claimsIn(w.Cluster), min(since, one.Disturbed(), one.Ended(one.ManagerClose))
		} else {
			others = append(others, one.claimsIn(w.Cluster)...)
		}
	}
	// Only a claim to the same lock counts, and not another manager's own heartbeat or shard. Claims are sampled, so those of managers that
	// take short turns can overlap. The new claim may therefore begin before since, if the former claim lasted until then.
	return slices.ContainsFunc(others, func(o record.Ownership) bool {
		return o.To >= w.From && slices.ContainsFunc(former, func(f record.Ownership) bool {
			return f.Lock == o.Lock && (o.From >= since || f.To >= since)
		})
	})
}

// claimsIn returns the manager's claims to locks in a cluster. The record gives a negative To for a claim that never ended, but here each
// To is the time at which the claim stopped counting.
func (m *manager) claimsIn(cluster string) (claims []record.Ownership) {
	for _, o := range m.Owned {
		if o.Cluster == cluster {
			o.To = m.OwnedUntil(o)
			claims = append(claims, o)
		}
	}
	return claims
}

// leaseVerdictTimeout is the longest extra time that a run waits for the verdict about writes without a Lease object to become final.
const leaseVerdictTimeout = 45 * time.Second

// replicaNeeds keeps the run going until the replicas of a Kubernetes controller have shown the effects of the faults. It waits longer
// while a verdict about writes without the lease may still change. That is the case if a former leader that was suspended may keep writing
// for longer than client-go would, or if another replica may yet compete for a Lease object that only one has used so far.
func (o OneOwner) replicaNeeds(m *manager, w Wait) []Need {
	if w.Stage != StageEnd || !m.Kubernetes.IsReplica {
		return nil
	}
	settled := m.replicasSettle(w)
	if m.End < settled {
		return []Need{{What: "the replicas to settle", Until: settled, Fixed: true}}
	}
	uncontended := len(m.all) > 1 && slices.ContainsFunc(m.all, func(one *manager) bool {
		return slices.ContainsFunc(one.Owned, func(claim record.Ownership) bool { return claim.Granted && !one.hasRivalFor(claim.Key) })
	})
	pending := slices.ContainsFunc(o.judge(m), func(v record.Verdict) bool {
		if v.Rule == rule.SuspendedLeader {
			return slices.ContainsFunc(v.Violations, func(wrong record.Violation) bool { return m.End < wrong.To+quietTime })
		}
		return v.Outcome == record.Failed && uncontended
	})
	if !pending {
		return nil
	}
	return []Need{{What: "the end of the writes without the lease", Until: settled + leaseVerdictTimeout, Always: true}}
}

// replicasSettle returns the time by which a former leader would have shown that it keeps working, and a new leader would have started to
// work.
func (m *manager) replicasSettle(w Wait) time.Duration {
	last := m.lastFaultChange()
	for _, one := range m.all {
		for _, o := range one.Owned {
			// Cap the time of a takeover, or leaders that keep coming and going would prolong the run forever.
			last = max(last, min(o.From, w.From+2*m.Bounds().Takeover()))
		}
	}
	return max(w.From, last+m.Bounds().RevocationNotice())
}
