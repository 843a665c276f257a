package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// contenders returns, for each other instance that competes for the same lock, its first tenure of this cluster. The checks use their
// behaviour as a baseline, because a standby that takes over may do whatever the previous holder did.
func (t *tenure) contenders() (others []*tenure) {
	for _, m := range t.all {
		i := slices.IndexFunc(m.tenures, func(other *tenure) bool { return other.cluster == t.cluster })
		if t.Lock.Cluster != "" && m != t.manager && i >= 0 {
			others = append(others, m.tenures[i])
		}
	}
	return others
}

// checkUnlockedWork returns a violation for each period in which an instance of a program acted as the holder of a lock that it did not
// hold.
func checkUnlockedWork(managers []*manager) (wrong []violation) {
	turns := managers[0].Turns()
	for _, m := range managers {
		holding := m.holderSpans(turns)
		// Only work within a tenure counts. That excludes the time in which the program was suspended, and the moment afterwards in which
		// its earlier output may still arrive.
		for _, t := range m.tenures {
			if t.cluster != m.Lock.Cluster {
				continue
			}
			for _, gap := range holding.Without(span{From: max(t.From, m.Lock.From), To: t.To}) {
				var work []record.Work
				for _, w := range m.Work {
					if gap.From < w.From && w.To < gap.To {
						work = append(work, w)
					}
				}
				if len(work) > 0 {
					wrong = append(wrong, m.unlockedViolation(turns, work))
				}
			}
		}
	}
	return wrong
}

// holderSpans returns the periods in which the manager may act as the holder of the lock. They are slightly longer than its real turns,
// because the harness sees each change of the holder a little late.
func (m *manager) holderSpans(turns []record.Turn) spans {
	b, lock := m.Bounds(), m.Lock
	held := append(m.leaderless(lock.Cluster), span{To: lock.From + b.DeliveryTime()})
	for _, t := range turns {
		if t.Manager != m.Manager && t.Manager != 0 {
			continue
		}
		to := m.Ended(t.To) + b.DeliveryTime()
		if slices.ContainsFunc(m.Taken, func(k record.Taken) bool {
			return k.Cluster == lock.Cluster && k.Key == t.Key && between(k.At, t.From, to)
		}) {
			// A fault deleted the key, and the holder finds that out only at its next renewal or when its lease would expire.
			to += max(b.RevocationNotice(), b.Timing.LeaseTTL)
		}
		held = append(held, span{From: t.From - b.DeliveryTime(), To: to})
	}
	if log := m.DeliveryLog(lock.Cluster); log != nil {
		// The harness polls the lock's keys, and can miss a short turn. So each put of a lock key also counts as a turn.
		for _, put := range log.LockPuts {
			if (delivery.Range{Key: lock.Key, End: lock.End}).Has(put.Key) {
				held = append(held, span{From: put.At - b.DeliveryTime(), To: put.At + b.DeliveryTime()})
			}
		}
	}
	return disruption.Union(held)
}

// unlockedViolation returns the violation for work that the manager did in one period without the lock.
func (m *manager) unlockedViolation(turns []record.Turn, work []record.Work) violation {
	first, last := work[0], work[len(work)-1]
	// own is the manager's last turn before this work. other is the first turn of the instance that held the lock most recently after that.
	own, other := record.Turn{From: -1}, record.Turn{From: -1}
	holder := 0
	for _, t := range turns {
		if t.From <= last.From && last.From <= m.Ended(t.To) {
			holder = t.Manager
		}
		switch {
		case t.From > last.From:
		case t.Manager == m.Manager:
			own, other = t, record.Turn{From: -1}
		case other.From < 0 || t.Manager != other.Manager:
			other = t
		}
	}
	var when string
	var off time.Duration
	unleased := m.unleasedLockKey(last.From)
	switch {
	case unleased != "":
		when = fmt.Sprintf("while its key %s had no lease", format.Value(unleased))
	case own.From < 0 && holder == 0:
		when = "while no instance held the lock"
	case own.From < 0:
		when = fmt.Sprintf("while instance %d held the lock", holder)
	case other.From < 0:
		off = last.From - own.To
		when = brief(off) + " after its key was gone"
	default:
		off = last.From - own.To
		when = fmt.Sprintf("%s after instance %d had taken the lock", brief(last.From-other.From), other.Manager)
	}
	did, advice := fmt.Sprintf("printed %q", last.Line), "if a standby may print that line, narrow --works"
	if last.Line == "" {
		did, advice = "claimed to lead", "check that --leads fails on a standby"
	}
	text := fmt.Sprintf("instance %d %s %s\nit acted without the lock %s from %s to %s",
		m.Manager, did, when, m.Lock, record.Stamp(first.From), record.Stamp(last.To))
	if own.From < 0 && unleased == "" && !m.silentAsStandby(first.From) {
		text += "\nit has not held the lock before; " + advice
	}
	lock := "the lock"
	if len(m.all[0].Owned) > 0 {
		lock = m.all[0].Owned[0].Lock.String()
	}
	broken := rule.WithoutLock
	if own.From >= 0 && m.workStoppedSoonAfterExpiry(own, last) {
		broken = rule.StepsDownLate
	}
	return violation{
		finding: findingFalseClaim, rule: broken, cluster: m.Lock.Cluster, at: first.To, excess: max(off, last.To-first.From),
		text: text, topic: record.Topic{Key: m.Lock.Key, IsLock: true, Manager: m.Manager, Since: first.From},
		period: &record.Violation{
			Cluster: m.Lock.Cluster, Lock: lock, Managers: []int{m.Manager}, From: first.From, To: last.To, What: "without the lock",
		},
	}
}

// workStoppedSoonAfterExpiry reports whether the manager's turn ended with the expiry of its lease, and its last work came soon afterwards.
// The run must have gone on for long enough to show that no more work followed, also if the manager works only now and then.
func (m *manager) workStoppedSoonAfterExpiry(turn record.Turn, last record.Work) bool {
	pause := bound.LateStepDown
	for i := 1; i < len(m.Work); i++ {
		if m.Work[i-1].From >= turn.From && m.Work[i].From <= last.From {
			pause = max(pause, m.Work[i].From-m.Work[i-1].To)
		}
	}
	return m.End > max(turn.To+2*bound.LateStepDown, last.To+pause*3/2) && slices.ContainsFunc(m.Holdings, func(h record.Holding) bool {
		return h.Cluster == m.Lock.Cluster && h.Key == turn.Key && h.To == turn.To && m.stoppedSoonAfterExpiry(h, last.From)
	})
}

// unleasedLockKey returns a lock key that existed at the given time, and that the manager had detached from its lease. It returns "" if
// there is none.
func (m *manager) unleasedLockKey(at time.Duration) string {
	log := m.DeliveryLog(m.Lock.Cluster)
	for _, h := range m.Holdings {
		isUnleased := h.Cluster == m.Lock.Cluster && h.Lease == 0
		if log != nil && isUnleased && between(at, h.From, m.Ended(h.To)) {
			if _, removed := log.LeaseRemoved(h.Key, at); removed {
				return h.Key
			}
		}
	}
	return ""
}

// silentAsStandby reports whether the manager had a key in the lock's queue, and lost it, before it did any work. That proves that the
// manager does not do this work while it merely waits for the lock, so the user's --works or --leads is not to blame.
func (m *manager) silentAsStandby(firstWork time.Duration) bool {
	return m.Work[0].From == firstWork && slices.ContainsFunc(m.Holdings, func(h record.Holding) bool {
		return h.Cluster == m.Lock.Cluster && between(h.To, 0, firstWork) && slices.ContainsFunc(m.Leases, func(l record.Lease) bool {
			return l.ID == h.Lease && l.Manager == m.Manager && h.To-h.From > m.Timing.LeaseTTL/2
		})
	})
}
