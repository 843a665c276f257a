package delivery

import (
	"slices"
	"time"
)

// AbandonedLease is a lease that lost its last key because the manager put that key again, with the same value, under a new lease. The
// manager could have renewed the old lease instead. A manager that takes a new lease for each job abandons none, because it deletes the
// job's key, or the next key or value differs.
type AbandonedLease struct {
	Key string
	// From is when the lease lost the key, and To is when the lease expires.
	From, To time.Duration
	// Reclaimed means that the manager later revoked the lease, or put a key under it again.
	Reclaimed bool
}

const (
	// minPile is how many abandoned leases of one key must be alive at once to count as a leak. A manager that takes a new lease after each
	// third of the TTL has only two.
	minPile = 5
	// shortIdle is how long a lease may outlive its key without counting as a leak. Letting such a lease expire is as good as revoking it.
	shortIdle = 5 * time.Second
)

// recordMove is called when the manager puts a key again with an unchanged value. If the key moves to a new lease and leaves its old lease
// empty, recordMove records the old lease as abandoned.
func (l *Log) recordMove(key string, k *leasedKey, to *lease) {
	from := k.lease
	// If the new lease already existed at the key's previous put, the manager is using a pool of leases and abandons none.
	if from == to || to.granted <= k.put || from.ttl == 0 {
		return
	}
	for _, other := range l.keys {
		if other != k && other.lease == from {
			return
		}
	}
	if from.refusals == 0 {
		l.Abandoned = append(l.Abandoned, AbandonedLease{Key: key, From: l.now, To: from.last + from.ttl})
		from.abandoned = len(l.Abandoned)
	}
}

// reclaim marks an abandoned lease as reclaimed. It is called when the manager revokes a lease or puts a key under it.
func (l *Log) reclaim(one *lease) {
	if one != nil && one.abandoned > 0 {
		l.Abandoned[one.abandoned-1].Reclaimed = true
	}
}

// LeasePile returns the first set of minPile abandoned leases of one key that were alive at the same time, or nil if there is none. A lease
// counts only if calm returns true for the time at which it was abandoned. If the manager reclaims any lease of a key, LeasePile assumes
// that it will reclaim that key's other leases too.
func (l *Log) LeasePile(calm func(time.Duration) bool) []AbandonedLease {
	reclaims := map[string]bool{}
	for _, a := range l.Abandoned {
		reclaims[a.Key] = reclaims[a.Key] || a.Reclaimed
	}
	alive := map[string][]AbandonedLease{}
	for _, a := range l.Abandoned {
		if reclaims[a.Key] || a.To-a.From <= shortIdle || !calm(a.From) {
			continue
		}
		pile := append(slices.DeleteFunc(alive[a.Key], func(old AbandonedLease) bool { return old.To <= a.From }), a)
		if alive[a.Key] = pile; len(pile) >= minPile {
			return pile
		}
	}
	return nil
}

// HasLeasePile reports whether abandoned leases have piled up, with or without a fault.
func (l *Log) HasLeasePile() bool {
	return l.LeasePile(func(time.Duration) bool { return true }) != nil
}
