package delivery

import (
	"maps"
	"slices"
	"time"
)

// Cleanup describes an own key that had already vanished from etcd when the manager deleted it or revoked its lease. The manager may have
// given the key up on purpose, so the key stops being required. It counts as missing from From until it is put again or replaced by a new
// key; To is [Never] until then.
type Cleanup struct {
	Key      string
	From, To time.Duration
	lease    lease // a copy of the key's lease at From
}

// SetOwnKeys sets the own keys that the run checks. A new key among them may replace a key that was cleaned up; see [Cleanup].
func (l *Log) SetOwnKeys(keys []string) {
	l.ownKeys = keys
	for _, key := range keys {
		l.replaceCleanup(key)
	}
}

// release stops tracking the leased keys for which isGivenUp returns true. wasAbsent means that etcd found nothing to delete. If an own key
// had already vanished, release records a [Cleanup] for it, unless the key is in [Log.Locks].
func (l *Log) release(isGivenUp func(key string) bool, wasAbsent bool) {
	givenUp := slices.DeleteFunc(slices.Collect(maps.Keys(l.keys)), func(key string) bool { return !isGivenUp(key) })
	slices.Sort(givenUp)
	for _, key := range givenUp {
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

// replaceCleanup ends an open [Cleanup] if key is a new key, with a renewed lease, that can replace the key that was cleaned up.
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
