package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// OneOwner checks locks and leader elections. A claim is a period in which a manager reports that it holds a lock. The rules are:
//
//   - No two managers claim a lock at once, even for an instant, and no manager claims a lock without having its key in etcd.
//     If an owner only outlasts the expiry of its lease by up to 2 s, the rule has the name steps-down-late.
//   - A lock that is wanted has an owner again within [bound.Bounds.Takeover], provided that a lease can be held. A lock is wanted once a
//     leader has owned it, and while a waiter's key exists.
//   - If the user has set a limit, a lock that is wanted also has a rightful owner again within that limit; see userlimit.go.
//   - A leader does not give up its lock while its lease has recently been renewed. A manager counts as a leader unless it releases locks
//     on a healthy cluster, as a worker does after each job.
//   - A manager does not claim a lock while its view exceeds the staleness limit.
//   - A replica of a Kubernetes controller changes objects only while it holds the Lease object.
//   - A program that is judged by its [record.Work] does that work only while its key holds the lock in etcd.
//
// If a fault deletes an owner's key, the owner has until its next renewal, or until its lease would have expired, to find out. In real time
// the harness may see a claim end up to [bound.Timing.Slack] late, so shorter violations are ignored.
type OneOwner struct{}

// Name is "one owner".
func (OneOwner) Name() string { return rule.OneOwner }

// judge compares the claims of all managers with each other and with the keys that existed. It returns one verdict per rule, the
// longest-lasting first.
func (o OneOwner) judge(m *manager) []record.Verdict {
	slow := overLimit(rule.TakeoverOverLimit, m.lockLapses())
	m = m.derived()
	all := ownerships(m.all)
	if len(all) == 0 && m.Lock.Cluster == "" {
		v := skipped(o, "no manager claims to own anything")
		if m.Outlives && m.usesLock() {
			v.Rule = rule.LockUnchecked
		}
		return []record.Verdict{v}
	}
	wrong := slices.Concat(checkVacancy(m.all, all), slow, lateWriteViolations(m.all, all))
	// These programs do not report claims. The harness infers the claims from their work, and knows neither the key of a claim nor why it
	// ended, so the rules of claimViolations do not apply.
	if m.Lock.Cluster != "" {
		if wrong = append(wrong, checkUnlockedWork(m.all)...); len(wrong) == 0 {
			return []record.Verdict{passed(o, "no instance acted without the lock %s%s", m.Lock, excusedGap(all))}
		}
	} else {
		wrong = append(wrong, claimViolations(all)...)
	}
	if len(wrong) == 0 {
		if why := noWorkReason(m.all, all); why != "" {
			return []record.Verdict{{Check: o.Name(), Outcome: record.NotJudged, Evidence: why}}
		}
		if note := lateConflictsNote(m.all, all); note != "" {
			v := passed(o, "%s", note)
			v.Rule = rule.LateConflicts
			return []record.Verdict{v}
		}
		return []record.Verdict{passed(o, "%s, each with its key; %s%s", format.Plural(len(all), "claim", "claims"), closestEnd(all),
			excusedGap(all))}
	}
	return append(byRule(o, m, wrong), o.misplacedLock(all)...)
}

// misplacedLock returns a "not tested" verdict if a lock lies outside its declared prefix. The claims on that lock fail too, but the gate
// prints only the name of an old problem, which would not reveal the mistake in the adapter.
func (o OneOwner) misplacedLock(all []*ownership) []record.Verdict {
	for _, claim := range all {
		if mistake := claim.wrongPrefix(); mistake != "" {
			v := skipped(o, fmt.Sprintf("who holds %s: %s", claim.Lock, mistake))
			v.Rule, v.Finding = rule.Untested, rule.MisplacedLock
			return only(v)
		}
	}
	return nil
}

// claimViolations returns the violations of claims that the managers have reported.
func claimViolations(all []*ownership) (wrong []violation) {
	for i, one := range all {
		wrong = slices.Concat(wrong, one.checkKey(), one.checkStaleView(), one.checkEarlyRelease(all))
		for _, other := range all[i+1:] {
			wrong = slices.Concat(wrong, checkOverlap(one, other), checkInstantClaim(one, other))
		}
	}
	return wrong
}

// The values of [record.Verdict.Finding] that this check uses.
const (
	findingFalseClaim = "claimed wrongly"
	findingNoOwner    = rule.Ownerless
)

// An ownership is a claim to a lock, together with the manager that made it and the etcd key that backs it. A claim with
// [record.Ownership.LaterKeys] has one ownership for each key, so that a fault which took one key excuses nothing under the next.
type ownership struct {
	record.Ownership
	owner *manager
	// whole is the period of the claim with all of its keys.
	whole span
	// to is the end of the claim. key is the last period in which the claim's key existed, or nil if there is none. keySpans has all
	// periods in which a key or a Lease object backed the claim.
	to       time.Duration
	key      *record.Holding
	keySpans spans
	// lastKey is key, or else the key of the manager's latest earlier claim to the same lock. It is nil if there is none.
	lastKey *record.Holding
	// keyCreator is set only if the claim has no key. It is another manager that had a live key for the same lock, or nil.
	keyCreator *manager
	// deletedAt is when a fault deleted the key; negative if none did.
	deletedAt time.Duration
	// isLeader means that the manager tries to keep its locks: it never releases one while the cluster is healthy.
	isLeader bool
	// continuesBesideRival means that the claim goes on with another key, although another manager claims the lock by then.
	continuesBesideRival bool
}

// ownerships returns the claims of all managers, in the order in which they began.
func ownerships(managers []*manager) (all []*ownership) {
	for _, m := range managers {
		for _, o := range m.Owned {
			to := m.OwnedUntil(o)
			// On an external cluster, cut the claim off when the harness could no longer observe its key.
			if m.Beside > 0 {
				for _, s := range disruption.Union(m.uncertainSpans(o.Cluster), m.disruptionsOf(o.Cluster).Outages) {
					if s.To > o.From {
						to = min(to, s.From)
					}
				}
			}
			if to >= o.From {
				all = append(all, m.splitByKey(o, to)...)
			}
		}
	}
	if slices.ContainsFunc(all, func(o *ownership) bool { return o.Granted }) {
		all = dropUncontended(all)
	}
	slices.SortStableFunc(all, func(a, b *ownership) int { return cmp.Compare(a.From, b.From) })
	jobs := map[*manager]bool{}
	for i, o := range all {
		o.resolveKey()
		o.resolveLastKey(all[:i])
	}
	for _, o := range all {
		if o.deletedAt < 0 && o.lostKeyAsItWon(all) {
			o.deletedAt = o.From
		}
		o.continuesBesideRival = o.continues() && o.hasRivalAt(all, o.to)
		jobs[o.owner] = jobs[o.owner] || o.releasedCleanly()
	}
	for _, o := range all {
		o.isLeader = !jobs[o.owner]
		i := slices.IndexFunc(all, func(other *ownership) bool {
			hasLiveKey := other.key != nil && other.owner.Ended(other.key.To) > o.From
			return o.key == nil && o.competesWith(other) && hasLiveKey
		})
		if i >= 0 {
			o.keyCreator = all[i].owner
		}
	}
	return all
}

// splitByKey returns an ownership for each key of a claim that ends at the time to.
func (m *manager) splitByKey(o record.Ownership, to time.Duration) (parts []*ownership) {
	whole := span{From: o.From, To: to}
	for _, key := range o.LaterKeys {
		if key.From < to {
			parts = append(parts, &ownership{Ownership: o, owner: m, whole: whole, to: key.From})
			o.Key, o.Lease, o.From = key.Key, key.Lease, key.From
		}
	}
	return append(parts, &ownership{Ownership: o, owner: m, whole: whole, to: to})
}

// continues reports whether the manager did not step down at o.to, but kept its claim with another key.
func (o *ownership) continues() bool { return o.to < o.whole.To }

// hasRivalAt reports whether another manager claimed the lock at the given time, and had its key.
func (o *ownership) hasRivalAt(all []*ownership, at time.Duration) bool {
	return slices.ContainsFunc(all, func(other *ownership) bool {
		return o.competesWith(other) && between(at, other.From, other.to) && other.keySpans.Contains(at)
	})
}

// lostKeyAsItWon reports whether a fault took the claim's key after the manager had won the lock, but before the harness had seen both
// the claim and the key. For example, a manager wins at 1.00 s, its lease is revoked at 1.02 s, and the next poll finds its claim at
// 1.05 s. A manager that was still waiting behind another owner at the time of the fault has not won.
func (o *ownership) lostKeyAsItWon(all []*ownership) bool {
	delay := o.owner.Bounds().DeliveryTime()
	if o.Granted || o.keySpans.Contains(o.From+delay) {
		return false
	}
	return slices.ContainsFunc(o.owner.Taken, func(t record.Taken) bool {
		isOfLock := t.Cluster == o.Cluster && hasAnyPrefix(t.Key, o.searchPrefixes())
		if !isOfLock || !between(t.At, o.From-delay, o.From+delay) {
			return false
		}
		return !o.hasRivalAt(all, t.At) && !o.wasBehindRivalKey(t.At)
	})
}

// wasBehindRivalKey reports whether the oldest key of the lock belonged to another manager when a fault took keys at the given time. That
// manager may have stepped down long before.
func (o *ownership) wasBehindRivalKey(at time.Duration) bool {
	r := o.owner
	var oldest record.Holding
	for _, h := range r.Holdings {
		isOfLock := h.Cluster == o.Cluster && hasAnyPrefix(h.Key, o.searchPrefixes())
		// The harness sees a deletion late, so a key that seems to end at that time may have been gone already, unless the fault took it.
		wasTaken := slices.Contains(r.Taken, record.Taken{Cluster: h.Cluster, Key: h.Key, At: at})
		remained := r.Ended(h.To) > at+r.Bounds().DeliveryTime()
		existed := between(at, h.From, r.Ended(h.To)) && (wasTaken || remained)
		if isOfLock && existed && (oldest.Key == "" || h.Created < oldest.Created) {
			oldest = h
		}
	}
	return slices.ContainsFunc(r.Leases, func(l record.Lease) bool { return l.ID == oldest.Lease && l.Manager != r.Manager })
}

// resolveKey sets o.key, o.keySpans and o.deletedAt: when the claim's key existed, and when a fault deleted it.
func (o *ownership) resolveKey() {
	var existed []span
	for i, h := range o.owner.Holdings {
		if h.Cluster == o.Cluster && h.Key == o.Key && h.Lease == o.Lease {
			o.key, existed = &o.owner.Holdings[i], append(existed, span{From: h.From, To: o.owner.Ended(h.To)})
		}
	}
	// A Kubernetes controller has no lock key in etcd. Its claim is backed by the Lease object that it holds.
	for _, g := range o.owner.Owned {
		backsClaim := g.Lock == o.Lock || !o.Granted && !slices.Contains(o.owner.LockPrefixes, g.Key)
		if g.Granted && g.Cluster == o.Cluster && backsClaim {
			existed = append(existed, span{From: g.From, To: o.owner.OwnedUntil(g)})
		}
	}
	o.keySpans, o.deletedAt = disruption.Union(existed), -1
	for _, t := range o.owner.Taken {
		isItsKey := t.Cluster == o.Cluster && t.Key == o.Key
		if isItsKey && o.From <= t.At && o.deletedAt < 0 {
			o.deletedAt = t.At
		}
	}
}

func (o *ownership) resolveLastKey(earlier []*ownership) {
	o.lastKey = o.key
	for _, other := range slices.Backward(earlier) {
		if other.owner == o.owner && other.Cluster == o.Cluster && other.Lock == o.Lock {
			o.lastKey = cmp.Or(o.key, other.lastKey)
			return
		}
	}
}

// String describes the claim: the manager, the lock, the period, and the key and lease.
func (o *ownership) String() string {
	return fmt.Sprintf("%s claimed %s from %s to %s (%s)", o.owner.Who(), o.Lock, record.Stamp(o.whole.From),
		o.owner.formatTime(o.whole.To), o.describeKey())
}

func (o *ownership) describeKey() string {
	if o.Lease == 0 {
		return "key " + format.Value(o.Key)
	}
	return fmt.Sprintf("key %s, lease %x", format.Value(o.Key), o.Lease)
}

// checkKey returns a violation for each part of a claim during which its key did not exist.
func (o *ownership) checkKey() (wrong []violation) {
	b := o.owner.Bounds()
	for _, gap := range disruption.Union(o.keySpans, o.owner.leaderless(o.Cluster)).Without(span{From: o.From, To: o.to}) {
		why, allowed := "no such key existed", b.DeliveryTime() // the harness may see a new key a little late
		switch where := o.searchPrefixes(); {
		case o.key == nil && o.keySpans.Contains(gap.From):
			why = "its lease had expired"
		case o.keySpans.Contains(gap.From) || o.key != nil && between(o.key.To, 0, gap.From):
			why = fmt.Sprintf("it was gone at %s, as %s/%s showed at revision %d",
				record.Stamp(o.owner.Ended(o.key.To)), o.Cluster, o.key.Member, o.key.Gone)
		case o.keyCreator != nil:
			why = fmt.Sprintf("the key there was created by %s", o.keyCreator.Who())
		case len(where) > 0:
			why += " below " + strings.Join(where, " or ")
		}
		// etcd does not notify an owner whose key is deleted, so allow time to find out. On an external cluster the harness cannot know
		// what removed a key, and always allows that time.
		if o.deletedAt >= 0 || o.owner.Beside > 0 {
			allowed += max(b.RevocationNotice(), b.Timing.LeaseTTL)
		}
		if gap.Length() <= allowed {
			continue
		}
		text := fmt.Sprintf("%s claimed %s for %s without its key, from %s to %s\n%s (%s)",
			o.owner.Who(), o.Lock, brief(gap.Length()), record.Stamp(gap.From), o.owner.formatTime(gap.To), why, o.describeKey())
		ending, lasted := endingAt(gap.To, o.owner), gap.Length()
		// The lock may be healthy, so the gate must not take the manager for stuck.
		if mistake := o.wrongPrefix(); mistake != "" {
			text = fmt.Sprintf("%s claimed %s, but %s", o.owner.Who(), o.Lock, mistake)
			ending, lasted = "", 0
		}
		broken := rule.WithoutKey
		if o.beganLongAfterLoss() {
			broken = rule.ClaimAfterLoss
		} else if o.stepsDownLate() && gap.From >= o.key.To {
			broken = rule.StepsDownLate
		}
		wrong = append(wrong, violation{
			rule: broken, ending: ending, lasted: lasted, topic: o.topic(gap.From),
			finding: findingFalseClaim, cluster: o.Cluster, at: gap.From, excess: gap.Length(), situation: o.situation(gap.From),
			period: &record.Violation{
				Cluster: o.Cluster, Lock: o.Lock.String(), Managers: []int{o.owner.Manager}, From: gap.From, To: gap.To,
				What: "without its key",
			}, text: text,
		})
	}
	return wrong
}

// stepsDownLate reports whether the claim outlasted its key only because the owner noticed the expiry of its lease a little late.
func (o *ownership) stepsDownLate() bool {
	beganWithKey := o.key != nil && o.From < o.key.To
	stepsDown := !o.owner.isEnd(o.to) && !o.continuesBesideRival
	return beganWithKey && stepsDown && o.owner.stoppedSoonAfterExpiry(*o.key, o.to)
}

// stoppedSoonAfterExpiry reports whether a key of the manager vanished because its lease expired, and the manager stopped acting as the
// owner at most [bound.LateStepDown] later. That is not so for a manager that has resigned, or whose key a fault has deleted.
func (m *manager) stoppedSoonAfterExpiry(key record.Holding, stopped time.Duration) bool {
	wasTaken := slices.ContainsFunc(m.Taken, func(t record.Taken) bool {
		return t.Cluster == key.Cluster && t.Key == key.Key && between(t.At, key.From, key.To)
	})
	wasRemoved := wasTaken || m.hasResigned(key)
	return m.mayHaveExpired(key) && !wasRemoved && stopped-key.To <= bound.LateStepDown
}

// mayHaveExpired reports whether a key is gone, and its lease was old enough to expire by then.
func (m *manager) mayHaveExpired(key record.Holding) bool {
	lease, ttl := m.leaseOf(key.Cluster, key.Lease)
	return key.To >= 0 && lease.ID != 0 && m.MayHaveExpired(lease, ttl, key.To)
}

// hasResigned reports whether the manager has removed its key itself.
func (m *manager) hasResigned(key record.Holding) bool {
	log := m.DeliveryLog(key.Cluster)
	return log != nil && slices.ContainsFunc(log.LeaseEvents, func(e delivery.LeaseEvent) bool {
		revokes := e.Action == delivery.RevokeLease && e.Lease == key.Lease
		deletes := e.Action == delivery.DeleteKeys && e.Keys.Has(key.Key)
		return (revokes || deletes) && between(e.At, key.From, key.To)
	})
}

// beganLongAfterLoss reports whether the claim began more than one TTL after the manager's last key was gone. A client that is only slow to
// notice a loss stops claiming the lock. This client has had time to notice, and still begins new claims, however short each may be. That
// is the problem claim-after-loss.
func (o *ownership) beganLongAfterLoss() bool {
	isGone := o.lastKey != nil && o.lastKey.To >= 0
	return isGone && o.From > o.lastKey.To+o.owner.Timing.LeaseTTL
}

// wrongPrefix describes a likely mistake in the adapter if the manager has taken a lock outside all declared prefixes, and the claim's own
// prefix has never had a key. Otherwise it returns "". The harness looks for keys only under the declared prefixes, so a healthy lock
// would seem to have no key.
func (o *ownership) wrongPrefix() string {
	log, declared := o.owner.DeliveryLog(o.Cluster), o.searchPrefixes()
	prefixHadKey := slices.ContainsFunc(o.owner.Holdings, func(h record.Holding) bool { return hasAnyPrefix(h.Key, declared) })
	if log == nil || prefixHadKey || len(o.keySpans) > 0 {
		return ""
	}
	for _, lock := range log.Locks {
		if !hasAnyPrefix(lock.Key, o.owner.LockPrefixes) {
			return fmt.Sprintf("the declared prefix %s never had a key, and the client's key %s lies outside it. If that key is the lock, "+
				"declare its prefix with the workload's SetLocks, or with --owns for a program", strings.Join(declared, " or "), lock)
		}
	}
	return ""
}

func hasAnyPrefix(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// leaderless returns the periods in which the cluster had no leader. The harness cannot rely on the keys that it reads then, because a
// member may lack the latest commits.
func (m *manager) leaderless(cluster string) (all []span) {
	for _, l := range m.Leaders {
		switch n := len(all); {
		case l.Cluster != cluster:
		case l.Member == "":
			all = append(all, span{From: l.At, To: m.End})
		case n > 0:
			all[n-1].To = min(all[n-1].To, l.At)
		}
	}
	return all
}

// searchPrefixes returns the prefixes under which the harness looks for the key: the lock's prefix, or all prefixes if none matches.
func (o *ownership) searchPrefixes() []string {
	for _, prefix := range o.owner.LockPrefixes {
		if strings.HasPrefix(o.Key, prefix) {
			return []string{prefix}
		}
	}
	return o.owner.LockPrefixes
}

// topic returns the topic of a failure for which this claim is to blame. The failure began at since, or when the claim's key was lost.
func (o *ownership) topic(since time.Duration) record.Topic {
	if o.lastKey != nil {
		since = min(since, o.owner.Ended(o.lastKey.To))
	}
	return record.Topic{Key: o.Key, IsLock: true, Manager: o.owner.Manager, Since: since}
}

// competesWith reports whether two claims are of different managers, and on the same lock.
func (o *ownership) competesWith(other *ownership) bool {
	return o.owner != other.owner && o.Cluster == other.Cluster && o.Lock == other.Lock
}

// checkOverlap returns a violation if two managers claimed the same lock at once. a is the claim that began first.
func checkOverlap(a, b *ownership) []violation {
	from, to := max(a.From, b.From), min(a.exclusiveUntil(), b.exclusiveUntil())
	if !a.competesWith(b) || to-from <= a.owner.Timing.Slack {
		return nil
	}
	did := "managers owned " + a.Lock.String()
	if a.owner.Kubernetes.IsReplica {
		did = "replicas held the lease"
	}
	broken := rule.TwoOwners
	if a.stepsDownLate() && from >= a.key.To-a.owner.Bounds().DeliveryTime() {
		broken = rule.StepsDownLate
	}
	culprit := a
	if a.keySpans.Contains(from + (to-from)/2) {
		culprit = b
	}
	return []violation{{
		rule: broken, ending: endingAt(to, a.owner, b.owner), lasted: to - from, topic: culprit.topic(from),
		finding: findingFalseClaim, cluster: a.Cluster, at: from, excess: to - from, period: &record.Violation{
			Cluster: a.Cluster, Lock: a.Lock.String(), Managers: []int{a.owner.Manager, b.owner.Manager}, From: from, To: to,
			What: "by two",
		},
		situation: strings.Join(append([]string{a.situation(from)}, b.connections(from)...), "; "), text: fmt.Sprintf(
			"two %s for %s, from %s to %s\n%s\n%s",
			did, brief(to-from), record.Stamp(from), a.owner.formatTime(to), a.describeWithKey(), b.describeWithKey()),
	}}
}

// checkInstantClaim returns a violation if a manager claimed a lock and withdrew the claim at the same instant, while another manager held
// the lock. For example, a waiter may take the loss of its lease for a win, and notice at once that its session has ended. Becoming the
// owner has effects of its own, such as moving an IP address. checkOverlap cannot find such a claim, because the overlap has no length.
//
// The rule applies only in virtual time, where the harness sees each claim at its exact time.
func checkInstantClaim(holder, other *ownership) []violation {
	at := other.From
	hadExpired := between(other.Until, 0, at) // a manager does not act on a claim that has expired
	isInstant := other.to == at && !hadExpired
	// At the first and the last instant of the holder's claim, the lock may just be changing hands.
	wasHeld := holder.From < at && at < holder.exclusiveUntil() && holder.keySpans.Contains(at)
	if !holder.owner.Timing.Virtual() || !holder.competesWith(other) || !isInstant || !wasHeld {
		return nil
	}
	return []violation{{
		rule: rule.TwoOwners, finding: findingFalseClaim, cluster: other.Cluster, at: at, situation: other.situation(at),
		ending: rule.EndedLate, topic: other.topic(at),
		period: &record.Violation{
			Cluster: other.Cluster, Lock: other.Lock.String(), Managers: []int{holder.owner.Manager, other.owner.Manager},
			From: at, To: at, What: "by two",
		},
		text: fmt.Sprintf("%s claimed %s for an instant at %s, while %s held it\n%s",
			other.owner.Who(), other.Lock, record.Stamp(at), holder.owner.Who(), holder.describeWithKey()),
	}}
}

// exclusiveUntil returns the time up to which no other manager may claim the same lock. That is the end of the claim, with two exceptions.
// If a fault deleted the key, the next owner may take the lock before this one finds out. And a replica that is shutting down may release
// its Lease object and exit before the response, so that the release is not recorded.
func (o *ownership) exclusiveUntil() time.Duration {
	to := o.to
	if o.deletedAt >= 0 {
		to = min(to, o.deletedAt)
	}
	if o.Granted {
		to = min(to, o.owner.Ended(o.owner.ManagerClose))
	}
	return to
}

// describeWithKey describes the claim and how long its key existed.
func (o *ownership) describeWithKey() string {
	switch {
	// Without a lease, the key does not identify this manager, so how long it existed would prove nothing.
	case o.Lease == 0:
		return o.String()
	case o.key == nil:
		return o.String() + ", whose key never existed"
	case o.key.To < 0:
		return o.String() + ", whose key existed until the end"
	}
	return fmt.Sprintf("%s, whose key was gone at %s on %s/%s", o, record.Stamp(o.key.To), o.Cluster, o.key.Member)
}

// checkStaleView returns a violation if the manager claimed the lock while its view exceeded the staleness limit, which the user may have
// set.
func (o *ownership) checkStaleView() []violation {
	for _, t := range o.owner.limited.tenures {
		if t.cluster != o.Cluster || t.To <= o.From || t.From >= o.to {
			continue
		}
		var f limitCheck
		for _, wait := range t.segmentsByUpdate() {
			var during []segment
			for _, s := range wait {
				if s.from, s.to = max(s.from, o.From), min(s.to, o.to); s.from < s.to {
					during = append(during, s)
				}
			}
			f.add(t, during, t.checkedLimit)
		}
		if f.violations > 0 {
			l := f.worst
			l.from = max(l.from, o.From)
			return []violation{{
				finding: findingFalseClaim, rule: rule.StaleView, cluster: o.Cluster, at: l.at, excess: l.excess,
				situation: o.situation(l.at), period: &record.Violation{
					Cluster: o.Cluster, Lock: o.Lock.String(), Managers: []int{o.owner.Manager}, From: l.at, To: l.to,
					What: "on a stale view",
				}, text: fmt.Sprintf(
					"%s claimed %s on a stale view for %s, from %s to %s (allowed until %s): %s",
					o.owner.Who(), o.Lock, l.formatLength(), record.Stamp(l.from), o.owner.formatTime(l.to), record.Stamp(l.at), l.what),
			}}
		}
	}
	return nil
}

// situation describes, for a failed verdict, the cluster's leader, the active faults and the connections of the claim's manager at the
// given time.
func (o *ownership) situation(at time.Duration) string {
	return strings.Join(append([]string{o.owner.Situation(o.Cluster, at)}, o.connections(at)...), ", ")
}

// connections describes the manager's connections. It returns nil if none were ever seen.
func (o *ownership) connections(at time.Duration) []string {
	if len(o.owner.Connections) == 0 {
		return nil
	}
	var to []string
	for _, c := range o.owner.Connections {
		open := c.Opened <= at && (c.Closed < 0 || c.Closed > at)
		if open && c.Cluster == o.Cluster {
			to = append(to, c.Cluster+"/"+c.Member)
		}
	}
	slices.Sort(to)
	to = slices.Compact(to)
	if len(to) == 0 {
		return []string{fmt.Sprintf("%s had no connection there", o.owner.Who())}
	}
	return []string{fmt.Sprintf("%s had connections to %s", o.owner.Who(), strings.Join(to, ", "))}
}

// excusedGap returns a note for a passed verdict about the longest time between two owners of a lock. It returns "" unless that time
// exceeded [bound.Bounds.Takeover].
func excusedGap(all []*ownership) (text string) {
	if len(all) == 0 {
		return ""
	}
	longest := all[0].owner.Bounds().Takeover()
	for i, o := range all {
		ended := time.Duration(-1)
		for _, before := range all[:i] {
			if before.Cluster == o.Cluster && before.Lock == o.Lock {
				ended = max(ended, before.to)
			}
		}
		if ended >= 0 && o.From-ended > longest {
			longest = o.From - ended
			text = fmt.Sprintf("; no client owned %s for %s, starting at %s, which was excused",
				o.Lock, brief(longest), record.Stamp(ended))
		}
	}
	return text
}

// closestEnd describes the smallest margin between the end of a claim and the removal of its key.
func closestEnd(all []*ownership) string {
	closest := time.Duration(-1)
	for _, o := range all {
		if o.key == nil || o.key.To < o.to {
			continue // the key was never seen, still exists, or was removed before the claim ended
		}
		if before := o.key.To - o.to; closest < 0 || before < closest {
			closest = before
		}
	}
	if closest < 0 {
		return "none ended with its key"
	}
	return fmt.Sprintf("the closest ended %s before its key", brief(closest))
}
