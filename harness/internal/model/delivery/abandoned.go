package delivery

import (
	"slices"
	"time"
)

// AbandonedLease is a lease that has lost its last key, because the client put that key again with the same value under a new lease. A
// renewal would have done the same. A lease for each job is not abandoned: the client deletes the job's key, or the next key or value
// differs.
type AbandonedLease struct {
	Key string
	// From is when it lost the key, and To when it expires.
	From, To time.Duration
	// Reclaimed means that the client has revoked it since, or used it again.
	Reclaimed bool
}

const (
	// minPile is how many abandoned leases of one key are a pile. A heartbeat at a third of the TTL leaves two.
	minPile = 5
	// shortIdle is how long a lease may outlive its key without counting: to let it expire is then as good as to revoke it.
	shortIdle = 5 * time.Second
)

// recordMove notes that the client puts a key, with the value that it has, under a lease.
func (l *Log) recordMove(key string, k *leasedKey, to *lease) {
	from := k.lease
	if from == to || to.granted <= k.put || from.ttl == 0 { // a lease that it had at the last put comes from a pool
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

// reclaim notes that the client revokes a lease, or puts a key under it.
func (l *Log) reclaim(one *lease) {
	if one != nil && one.abandoned > 0 {
		l.Abandoned[one.abandoned-1].Reclaimed = true
	}
}

// LeasePile returns the first pile of abandoned leases that were alive at once, in order; none if there is no pile. Only those count whose
// instant of abandonment calm accepts. A client that reclaims any lease of a key is taken to reclaim the others later.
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
