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

// This file has the facts about a client that acts as the holder of a lock in etcd without being it. What became of its last key decides:
//
//	it has no lease ────────────────────────────────► lock-without-lease
//	it held the lock, and expired ──────────────────► lock-held-too-long
//	it expired in the queue, and the wait then ended ► expired-waiter
//	there was none, or an older one still existed ──► lock-not-checked
//	another client deleted it ──────────────────────► no diagnosis

// suspect is a client that acted as the holder of a lock during the violation.
type suspect struct {
	*failure
	keys []record.Holding // of the lock, from all clients
	// began is when its claim began, or else the violation.
	began time.Duration
	// key is its last key by then, and lease that key's lease; both are zero if it has had none.
	key   record.Holding
	lease record.Lease
}

// firstSuspect returns the first sentence that facts has for a client that acted without the lock. Of two owners, either may be wrong.
func (f *failure) firstSuspect(facts func(suspect) string) string {
	if f.Replica || !f.hasRule(rule.WithoutLock, rule.WithoutKey, rule.TwoOwners) {
		return ""
	}
	for _, m := range f.all {
		if slices.Contains(f.violation.Managers, m.Manager) {
			if text := facts(newSuspect(f.of(m))); text != "" {
				return text
			}
		}
	}
	return ""
}

func newSuspect(f *failure) suspect {
	s := suspect{failure: f, keys: f.lockKeys(), began: f.violation.From}
	for _, o := range f.Owned {
		if !f.hasRule(rule.WithoutLock) && f.isAbout(o) && o.From <= f.violation.From {
			s.began = o.From
		}
	}
	for _, h := range s.keys {
		for _, l := range f.leases(f.Manager) {
			if l.ID == h.Lease && h.From <= s.began+f.Bounds().Calm() {
				s.key, s.lease = h, l
			}
		}
	}
	return s
}

// isAbout reports whether a claim is on the lock of the violation.
func (f *failure) isAbout(o record.Ownership) bool {
	return o.Cluster == f.v.Cluster && o.Thing.String() == f.violation.Thing
}

// lockKeys returns the keys that the lock of the violation has had, in the order in which they were seen.
func (f *failure) lockKeys() []record.Holding {
	var prefixes []string
	for _, m := range f.all {
		for _, o := range m.Owned {
			if i := slices.IndexFunc(f.Things, func(p string) bool { return strings.HasPrefix(o.Key, p) }); i >= 0 && f.isAbout(o) {
				prefixes = append(prefixes, f.Things[i])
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

// lostKey reports whether the client's key was gone when the violation began.
func (s suspect) lostKey() bool {
	return s.key.Key != "" && 0 <= s.key.To && s.key.To <= s.violation.From+s.Bounds().Calm()
}

// queuedAt reports whether a key that was older than the client's own existed at an instant, and for a while after it.
func (s suspect) queuedAt(at time.Duration) bool {
	return slices.ContainsFunc(s.keys, func(h record.Holding) bool {
		return h.Lease != 0 && h.Created < s.key.Created && h.From <= at+s.Bounds().Calm() && (h.To < 0 || at+s.Bounds().Calm() < h.To)
	})
}

// ttl returns the TTL of the lease of the client's key.
func (s suspect) ttl() time.Duration {
	for _, put := range slices.Backward(s.log.LockPuts) {
		if put.Key == s.key.Key && put.At <= s.key.From+s.Bounds().Calm() && put.TTL > 0 {
			return put.TTL
		}
	}
	return s.Timing.LeaseTTL
}

// expired reports whether the client's key lasted for as long as its lease did. The response to its last renewal may have been delayed.
func (s suspect) expired() bool {
	return s.key.To >= s.lease.Renewed+s.ttl()-min(s.Timing.RequestTimeout, s.ttl()/2)
}

// startedOver reports whether the client got another lease between the loss of its key and the start of its work.
func (s suspect) startedOver() bool {
	return slices.ContainsFunc(s.leases(s.Manager), func(l record.Lease) bool { return s.key.To < l.At && l.At < s.began })
}

func lockWithoutLease(f *failure) string {
	if !f.hasRule(rule.WithoutLock, rule.WithoutKey, rule.TwoOwners, rule.Ownerless) {
		return ""
	}
	at := f.v.At
	if !f.hasRule(rule.Ownerless) { // the harness may see the key only after the first work
		at = max(at, f.violation.To)
	}
	for _, h := range f.lockKeys() {
		for _, m := range f.all {
			// The key explains a lock without a holder, or else what its own writer did.
			if !f.existed(h, at) || !f.hasRule(rule.Ownerless) && !slices.Contains(f.violation.Managers, m.Manager) {
				continue
			}
			writer := f.of(m)
			put, removed := writer.log.LeaseRemoved(h.Key, at)
			// A client that does not work after such a put has released the lock with it.
			if removed && (h.Lease == 0 || put >= h.From-f.Bounds().Calm()) && writer.actedIn(put+f.Bounds().Calm(), f.End) {
				return fmt.Sprintf("At %s it put the lock's key %s without a lease.", record.Stamp(put), format.Value(h.Key))
			}
			if f.hasRule(rule.Ownerless) && h.Lease == 0 &&
				slices.ContainsFunc(m.Owned, func(o record.Ownership) bool { return f.isAbout(o) && o.Key == h.Key && o.Lease == 0 }) {
				return fmt.Sprintf("The lock's key %s had no lease, and outlived its holder's claim.", format.Value(h.Key))
			}
		}
	}
	return ""
}

func lockHeldTooLong(f *failure) string {
	if o, ok := f.lastGrant(); ok && f.violation.To > o.Until {
		return byRule(rule.WithoutLease)(f)
	}
	return f.firstSuspect(func(s suspect) string {
		calm := s.Bounds().Calm()
		if !s.lostKey() || s.queuedAt(s.key.To) || !s.actedIn(s.key.From, s.key.To) || s.startedOver() ||
			!s.hasRule(rule.WithoutLock) && s.began > s.key.To {
			return ""
		}
		// Its own clock could have stopped it only if the lease expired, or if it worked for longer than the lease could have lived.
		if s.expired() || s.lease.Renewed <= s.key.To+calm && s.violation.To > s.lease.Renewed+s.ttl()+calm {
			return s.headline()
		}
		return ""
	})
}

func expiredWaiter(f *failure) string {
	return f.firstSuspect(func(s suspect) string {
		waited := s.lostKey() && s.queuedAt(s.key.To) && !s.actedIn(s.key.From, s.key.To)
		queuedAgain := slices.ContainsFunc(s.log.LockPuts, func(p delivery.Put) bool {
			return p.Key != s.key.Key && s.key.To < p.At && p.At <= s.began
		})
		if !waited || !s.expired() || s.queuedAt(s.began) || queuedAgain {
			return ""
		}
		return fmt.Sprintf("Its key expired in the queue at %s, and it began to work at %s, when the keys before it were gone.",
			record.Stamp(s.key.To), record.Stamp(s.began))
	})
}

func lockNotChecked(f *failure) string {
	if f.hasRule(rule.NeverLed) {
		return f.headline() + f.flagHint()
	}
	if len(f.Taken)+len(f.Restores) > 0 { // a fault may have taken its key before the harness saw it, or brought an older one back
		return ""
	}
	return f.firstSuspect(func(s suspect) string {
		// The holder of a key without a lease is unknown.
		unleased := slices.ContainsFunc(s.keys, func(h record.Holding) bool { return h.Lease == 0 && s.existed(h, s.violation.From) })
		// A key that lives for a moment is not seen, but the response that confirmed it is.
		confirmed := slices.ContainsFunc(s.log.LockPuts, func(p delivery.Put) bool {
			return s.key.To < p.At && p.At <= s.began &&
				!slices.ContainsFunc(s.keys, func(h record.Holding) bool { return h.Key == p.Key && s.existed(h, p.At) })
		})
		keyless := s.key.Key == "" || s.lostKey() && s.startedOver()
		if unleased || !s.queuedAt(s.began) && (!keyless || confirmed) {
			return ""
		}
		return s.headline() + s.flagHint()
	})
}

// flagHint returns the line of the evidence that says how to excuse a client that has never held the lock, if it has one.
func (f *failure) flagHint() string {
	for _, line := range strings.Split(f.v.Evidence, "\n")[1:] {
		if strings.Contains(line, " --") {
			return "\n" + strings.ToUpper(line[:1]) + line[1:]
		}
	}
	return ""
}
