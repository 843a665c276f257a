package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// This file has the rules for a manager that acts as the holder of a lock without holding it. The diagnosis depends on what happened to the
// manager's last key for that lock:
//
//	it has no lease ────────────────────────────────► lock-without-lease
//	it held the lock, and expired ──────────────────► lock-held-too-long
//	it expired in the queue, and the wait then ended ► expired-waiter
//	there was none, or an older one still existed ──► lock-not-checked
//	another client deleted it ──────────────────────► no diagnosis

// suspect is a client that acted as the holder of a lock during the violation.
type suspect struct {
	*failure
	keys []record.Holding // the keys that any manager has had for this lock
	// began is when the suspect began to claim the lock. If it made no claim, began is the start of the violation.
	began time.Duration
	// key is the suspect's last key for the lock at the time began, and lease is that key's lease. Both are zero if it had no key.
	key   record.Holding
	lease record.Lease
}

// withoutLock is the start of a rule that is tried on every manager involved in the violation, because either of two owners may be the
// wrong one.
var withoutLock = broke(rule.WithoutLock, rule.WithoutKey, rule.TwoOwners).among(suspects)

func suspects(f *failure) []*failure {
	return filter(allClients(f), func(client *failure) bool { return !f.Kubernetes.IsReplica && tookPartInViolation(client) })
}

func tookPartInViolation(f *failure) bool { return slices.Contains(f.violation.Managers, f.Manager) }

func newSuspect(f *failure) suspect {
	s := suspect{failure: f, keys: f.lockKeys(), began: f.violation.From}
	for _, o := range f.Owned {
		if !f.hasRule(rule.WithoutLock) && f.isAbout(o) && o.From <= f.violation.From {
			s.began = o.From
		}
	}
	for _, h := range s.keys {
		for _, l := range f.leases() {
			if l.ID == h.Lease && h.From <= s.began+f.Bounds().DeliveryTime() {
				s.key, s.lease = h, l
			}
		}
	}
	return s
}

// isAbout reports whether a claim is on the lock of the violation.
func (f *failure) isAbout(o record.Ownership) bool {
	return o.Cluster == f.v.Cluster && o.Lock.String() == f.violation.Lock
}

// lockKeys returns all keys that have existed for the lock that the violation concerns, in the order in which the harness saw them.
func (f *failure) lockKeys() []record.Holding {
	var prefixes []string
	for _, m := range f.all {
		for _, o := range m.Owned {
			if i := slices.IndexFunc(f.LockPrefixes, func(p string) bool { return strings.HasPrefix(o.Key, p) }); i >= 0 && f.isAbout(o) {
				prefixes = append(prefixes, f.LockPrefixes[i])
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(f.Holdings), func(h record.Holding) bool {
		return h.Cluster != f.v.Cluster || !(delivery.Range{Key: f.Lock.Key, End: f.Lock.End}).Has(h.Key) &&
			!slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(h.Key, p) })
	})
}

// existed reports whether a key existed at an instant.
func (f *failure) existed(h record.Holding, at time.Duration) bool {
	return h.From <= at && at <= f.Ended(h.To)
}

// actedIn reports whether the client acted as the holder at some time in a period.
func (f *failure) actedIn(from, to time.Duration) bool {
	if f.Lock.Cluster != "" {
		return slices.ContainsFunc(f.Work, func(w record.Work) bool { return w.From <= to && from <= w.To })
	}
	return slices.ContainsFunc(f.Owned, func(o record.Ownership) bool { return f.isAbout(o) && o.From <= to && from <= f.OwnedUntil(o) })
}

// queuedAt reports whether the suspect's key was still waiting in the lock's queue at the time at: an older key with a lease existed then,
// and for a short while afterwards.
func (s suspect) queuedAt(at time.Duration) bool {
	later := at + s.Bounds().DeliveryTime()
	return slices.ContainsFunc(s.keys, func(h record.Holding) bool {
		isAhead := h.Lease != 0 && h.Created < s.key.Created
		existed := h.From <= later && (h.To < 0 || later < h.To)
		return isAhead && existed
	})
}

// ttl returns the TTL of the lease of the client's key.
func (s suspect) ttl() time.Duration {
	for _, put := range slices.Backward(s.log.LockPuts) {
		if put.Key == s.key.Key && put.At <= s.key.From+s.Bounds().DeliveryTime() && put.TTL > 0 {
			return put.TTL
		}
	}
	return s.Timing.LeaseTTL
}

// lostItsKey holds if the client's key was gone when the violation began.
func lostItsKey(f *failure) bool {
	key := newSuspect(f).key
	return key.Key != "" && between(key.To, 0, f.violation.From+f.Bounds().DeliveryTime())
}

// keyExpired holds if the manager's key vanished because its lease expired, and not because it was deleted earlier.
func keyExpired(f *failure) bool {
	s := newSuspect(f)
	return s.MayHaveExpired(s.lease, s.ttl(), s.key.To)
}

// startedOver holds if the client got another lease between the loss of its key and the start of its work.
func startedOver(f *failure) bool {
	s := newSuspect(f)
	return slices.ContainsFunc(s.leases(), func(l record.Lease) bool { return s.key.To < l.At && l.At < s.began })
}

func keyEndedInQueue(f *failure) bool  { s := newSuspect(f); return s.queuedAt(s.key.To) }
func beganInQueue(f *failure) bool     { s := newSuspect(f); return s.queuedAt(s.began) }
func workedWithItsKey(f *failure) bool { s := newSuspect(f); return s.actedIn(s.key.From, s.key.To) }

var lockWithoutLease = rules{broke(rule.WithoutLock, rule.WithoutKey, rule.TwoOwners, rule.Ownerless).say(findKeyWithoutLease)}

// findKeyWithoutLease looks for a key of the lock that was put without a lease. Such a key can explain why the lock had no owner. For any
// other failure, it counts only if its writer took part in the violation.
func findKeyWithoutLease(f *failure) string {
	ownerless := f.hasRule(rule.Ownerless)
	at, writers := f.v.At, allClients(f)
	if !ownerless {
		at = max(at, f.violation.To) // the harness may see the key only after the work has begun
		writers = filter(writers, tookPartInViolation)
	}

	for _, h := range filter(f.lockKeys(), func(h record.Holding) bool { return f.existed(h, at) }) {
		for _, writer := range writers {
			put, removed := writer.log.LeaseRemoved(h.Key, at)
			isThisKey := h.Lease == 0 || put >= h.From-f.Bounds().DeliveryTime()
			// A put without a lease may also be a way to release the lock, so it counts only if the manager kept acting as the holder.
			if removed && isThisKey && writer.actedIn(put+f.Bounds().DeliveryTime(), f.End) {
				return fmt.Sprintf("At %s it put the lock's key %s without a lease.", record.Stamp(put), format.Value(h.Key))
			}

			claims := func(o record.Ownership) bool { return f.isAbout(o) && o.Key == h.Key && o.Lease == 0 }
			if ownerless && h.Lease == 0 && slices.ContainsFunc(writer.Owned, claims) {
				return fmt.Sprintf("The lock's key %s had no lease, and outlived its holder's claim.", format.Value(h.Key))
			}
		}
	}
	return ""
}

var lockHeldTooLong = rules{
	broke(rule.WithoutLease).when(outlivedItsLeaseObject),
	withoutLock.when(lostItsKey, workedWithItsKey, clockCouldHaveStoppedIt).unless(keyEndedInQueue, startedOver, claimedAfterKeyLoss),
}

// clockCouldHaveStoppedIt holds if a local timer of one TTL would have stopped the manager in time: its lease expired, or it kept working
// for longer than the lease could have lived.
func clockCouldHaveStoppedIt(f *failure) bool {
	s, calm := newSuspect(f), f.Bounds().DeliveryTime()
	outlivedLease := s.lease.Renewed <= s.key.To+calm && s.violation.To > s.lease.Renewed+s.ttl()+calm
	return keyExpired(f) || outlivedLease
}

func claimedAfterKeyLoss(f *failure) bool {
	s := newSuspect(f)
	// rule.WithoutLock is about a program, which makes no claims. The harness sees only its work.
	return !s.hasRule(rule.WithoutLock) && s.began > s.key.To
}

var expiredWaiter = rules{
	withoutLock.when(lostItsKey, keyEndedInQueue, keyExpired).unless(workedWithItsKey, beganInQueue, queuedAgain).
		say(func(f *failure) string {
			s := newSuspect(f)
			return fmt.Sprintf("Its key expired in the queue at %s, and it began to work at %s, when the keys before it were gone.",
				record.Stamp(s.key.To), record.Stamp(s.began))
		}),
}

func queuedAgain(f *failure) bool {
	s := newSuspect(f)
	return slices.ContainsFunc(s.log.LockPuts, func(p delivery.Put) bool {
		return p.Key != s.key.Key && s.key.To < p.At && p.At <= s.began
	})
}

var lockNotChecked = rules{
	broke(rule.NeverLed).say(headlineWithHint),
	withoutLock.when(beganInQueue).unless(faultMayHaveChangedKeys, holderIsUnknown).say(headlineWithHint),
	withoutLock.when(hadNoKey).unless(faultMayHaveChangedKeys, holderIsUnknown, etcdConfirmedUnseenKey).say(headlineWithHint),
}

func hadNoKey(f *failure) bool { return newSuspect(f).key.Key == "" || lostItsKey(f) && startedOver(f) }

// faultMayHaveChangedKeys holds if a fault may have taken the client's key before the harness saw it, or brought an older one back.
func faultMayHaveChangedKeys(f *failure) bool { return len(f.Taken)+len(f.Restores) > 0 }

// holderIsUnknown holds if the lock had a key without a lease. The harness attributes a key to a manager by its lease, so such a key could
// be anyone's.
func holderIsUnknown(f *failure) bool {
	return slices.ContainsFunc(f.lockKeys(), func(h record.Holding) bool { return h.Lease == 0 && f.existed(h, f.violation.From) })
}

// etcdConfirmedUnseenKey holds if etcd confirmed the manager's put of a lock key that the harness never saw. That happens if the key
// existed only for a moment.
func etcdConfirmedUnseenKey(f *failure) bool {
	s := newSuspect(f)
	return slices.ContainsFunc(s.log.LockPuts, func(p delivery.Put) bool {
		seen := slices.ContainsFunc(s.keys, func(h record.Holding) bool { return h.Key == p.Key && s.existed(h, p.At) })
		return !seen && s.key.To < p.At && p.At <= s.began
	})
}

// headlineWithHint returns the headline, followed by the first line of the evidence that mentions a flag, if there is one. That line
// explains how to allow a manager to work without ever holding the lock.
func headlineWithHint(f *failure) string {
	for _, line := range strings.Split(f.v.Evidence, "\n")[1:] {
		if strings.Contains(line, " --") {
			return f.headline() + "\n" + strings.ToUpper(line[:1]) + line[1:]
		}
	}
	return f.headline()
}
