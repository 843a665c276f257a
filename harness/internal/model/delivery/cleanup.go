package delivery

import (
	"maps"
	"slices"
	"time"
)

// Cleanup is an own key that had vanished when the client deleted it or revoked its lease. The client may have abandoned it on purpose, so
// it is no longer required. It counts as missing until it is put again or replaced; To is Never until then.
type Cleanup struct {
	Key      string
	From, To time.Duration
	lease    lease // as it was at From
}

// SetOwnKeys notes which keys the run checks. The new ones among them may replace keys that were cleaned up.
func (l *Log) SetOwnKeys(keys []string) {
	l.ownKeys = keys
	for _, key := range keys {
		l.replaceCleanup(key)
	}
}

// release forgets the keys that the client gives up. wasAbsent means that etcd found nothing to delete.
// A registration that had already vanished becomes a Cleanup. The key of a lock, including a key that is put only if absent, never does.
func (l *Log) release(isGivenUp func(key string) bool, wasAbsent bool) {
	for _, key := range slices.Sorted(maps.Keys(l.keys)) {
		if !isGivenUp(key) {
			continue
		}

		l.replaceCleanup(key) // a short-lived key may come and go between two calls of SetOwnKeys
		k := l.keys[key]
		delete(l.keys, key)

		hasVanished := wasAbsent || k.lease.refusals > 0 || k.lease.last+k.lease.ttl <= l.now
		isRegistration := k.required && slices.Contains(l.ownKeys, key) && !Contains(l.Locks, key)
		if hasVanished && isRegistration {
			l.Cleanups = append(l.Cleanups, Cleanup{Key: l.secrets.Hide(key), From: l.now, To: Never, lease: *k.lease})
		}
	}
}

// replaceCleanup lets a new, renewed key take the place of one that was cleaned up.
func (l *Log) replaceCleanup(key string) {
	k := l.keys[key]
	isRegistration := k != nil && k.required && !Contains(l.Locks, key)
	if isRegistration && !k.isSuccessor {
		k.isSuccessor = l.endCleanup(k.added, func(c Cleanup) bool { return l.replaces(k, &leasedKey{lease: &c.lease}) })
	}
}

// endCleanup ends the first open cleanup that matches, and reports whether there was one.
func (l *Log) endCleanup(at time.Duration, matches func(Cleanup) bool) bool {
	i := slices.IndexFunc(l.Cleanups, func(c Cleanup) bool { return c.To == Never && matches(c) })
	if i >= 0 {
		l.Cleanups[i].To = max(l.Cleanups[i].From, at)
	}
	return i >= 0
}
