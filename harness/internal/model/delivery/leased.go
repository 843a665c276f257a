package delivery

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// A key that the client has put under a lease is kept once a lease of it was renewed. It must then exist until the client
//
//   - deletes it, or revokes its lease (see [Cleanup] for a key that had vanished by then);
//   - stops renewing it while nothing is wrong, and still renews another lease; or
//   - stops renewing it after a fault, and puts a new key in its place. Each new key replaces one old key, and either both are keys of
//     locks or neither is.

// The marks about leases.
const (
	// TTLInMilliseconds is a renewal that came as soon as if the lease's TTL were a number of milliseconds.
	TTLInMilliseconds = "TTL in milliseconds"
	// putWithoutLease, followed by a key, is a put without a lease of a key that had one, or that is a lock's.
	putWithoutLease = "put without a lease: "
)

// MaxLease is the longest TTL that a run waits for.
const MaxLease = 5 * time.Minute

// LongLease returns the mark for the grant of a lease that no run can wait for.
func LongLease(id int64) string { return fmt.Sprintf("long lease %x", id) }

// LeaseName names a lease among a client's leftovers.
func LeaseName(id int64, cluster string) string { return fmt.Sprintf("lease %x in %s", id, cluster) }

// leasedKey is a key under a lease.
type leasedKey struct {
	lease    *lease
	required bool
	added    time.Duration
	spare    bool          // it was added after a fault, and has replaced no key yet
	put      time.Duration // when it was last put
	value    uint32        // a checksum
	// namesLease means that it ends with the ID of its lease, as a place in the queue of a mutex does.
	namesLease  bool
	isSuccessor bool // it has ended a [Cleanup]
}

// lease is a lease of the client. ttl is zero until a response has named it.
type lease struct {
	ttl         time.Duration
	last        time.Duration // when it was granted or last renewed
	every       time.Duration // the longest interval between two renewals before the first fault; zero if unknown
	renewals    int
	refusals    int           // how often etcd has said since then that it does not exist
	lastRefusal time.Duration // when it last did
	granted     time.Duration
	abandoned   int // its position in Log.Abandoned, from 1; zero if it has none
}

// renewalTimeout returns how long after one renewal the next is overdue. That is before the lease expires.
func (l *lease) renewalTimeout() time.Duration {
	if l.every > 0 {
		return min(l.ttl*9/10, l.every*3/2+time.Second)
	}
	return l.ttl * 9 / 10
}

// due returns when the lease stopped being renewed, or will have without another renewal.
func (l *lease) due() time.Duration {
	if l.refusals > 0 {
		return l.last
	}
	return l.last + l.renewalTimeout()
}

// stopped reports whether the client has stopped trying to renew the lease of its own accord, and returns the silence that shows it. One
// that stops at the first refusal has not: it reacts to the loss.
func (l *lease) stopped(now time.Duration) (silence trouble.Span, stopped bool) {
	tried := max(l.last, l.lastRefusal)
	silence = trouble.Span{From: tried, To: tried + l.renewalTimeout()}
	return silence, silence.To < now && l.refusals != 1
}

func (l *Log) lease(id int64) *lease {
	if l.leases[id] == nil {
		l.leases[id] = &lease{last: l.now}
	}
	return l.leases[id]
}

func (l *Log) recordGrant(id, ttl int64) {
	// A client may choose the ID of a lease that it has lost.
	*l.lease(id) = lease{ttl: time.Duration(ttl) * time.Second, last: l.now, granted: l.now}
	l.addLeaseEvent(LeaseEvent{Action: GrantLease, Lease: id, TTL: l.lease(id).ttl})
	if ttl > int64(MaxLease/time.Second) {
		l.mark(LongLease(id))
	}
}

// recordRenewal notes the answer to a renewal. Without a TTL, the lease is gone.
func (l *Log) recordRenewal(id, ttl int64) {
	one := l.lease(id)
	if ttl <= 0 {
		l.mark(LeaseNotFound)
		one.refusals, one.lastRefusal = one.refusals+1, l.now
		return
	}
	// Some libraries send the first renewal right after the grant.
	if ttl%1000 == 0 && one.renewals > 0 && l.now-one.last <= time.Duration(ttl)*time.Millisecond {
		l.mark(TTLInMilliseconds)
	}
	if one.renewals == 0 {
		l.RenewedLeases = append(l.RenewedLeases, id)
	}
	if l.learning && one.renewals > 0 {
		one.every = max(one.every, l.now-one.last)
	}
	one.ttl, one.last, one.renewals, one.refusals = time.Duration(ttl)*time.Second, l.now, one.renewals+1, 0
	if one.abandoned > 0 {
		l.Abandoned[one.abandoned-1].To = one.last + one.ttl
	}
	for _, k := range l.keys {
		k.required = k.required || k.lease == one
	}
}

// recordPut notes that the client has put a key, under a lease unless that is zero.
func (l *Log) recordPut(key string, id int64, value []byte) {
	isBack := l.endCleanup(l.now, func(c Cleanup) bool { return c.Key == l.secrets.Hide(key) })
	if id == 0 {
		if l.keys[key] != nil || Contains(l.Locks, key) {
			l.mark(putWithoutLease + key)
		}
		delete(l.keys, key)
		return
	}
	l.UsesLeasedKeys = true
	l.addLeaseEvent(LeaseEvent{Action: PutKey, Keys: Range{Key: key}, Lease: id})
	if Contains(l.Locks, key) {
		l.LockPuts = append(l.LockPuts, Put{key, l.now, l.lease(id).ttl})
	}
	k, sum := l.keys[key], crc32.ChecksumIEEE(value)
	if k == nil {
		k = &leasedKey{added: l.now, spare: !l.learning, namesLease: strings.HasSuffix(key, strconv.FormatInt(id, 16))}
		k.isSuccessor = isBack
		l.keys[key], l.changed = k, l.now
	} else if k.value == sum {
		l.recordMove(key, k, l.lease(id))
	}
	k.lease, k.put, k.value = l.lease(id), l.now, sum
	l.reclaim(k.lease)
	k.required = k.required || k.lease.renewals > 0
}

// LeaseRemoved returns when the client removed the lease from a key by putting it without one, if that was its last put up to an instant.
func (l *Log) LeaseRemoved(key string, by time.Duration) (at time.Duration, ok bool) {
	for _, m := range l.Marks {
		if m.What == putWithoutLease+key && m.At <= by {
			at, ok = m.At, true
		}
	}
	return at, ok && !slices.ContainsFunc(l.LockPuts, func(p Put) bool { return p.Key == key && at < p.At && p.At <= by })
}

func (l *Log) recordRevoke(id int64) {
	l.release(func(key string) bool { return l.keys[key].lease == l.leases[id] }, false)
	l.reclaim(l.leases[id])
	delete(l.leases, id)
}

// UnrenewedKeys returns the keys under leases that the client has never renewed.
func (l *Log) UnrenewedKeys() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.keys)), func(key string) bool { return l.keys[key].required })
}

// TTL returns the TTL of a key's lease; zero if it has none.
func (l *Log) TTL(key string) time.Duration {
	if k := l.keys[key]; k != nil {
		return k.lease.ttl
	}
	return 0
}

// Upkeep is the state of what all managers of a cluster have to keep there: their own keys, and the leases of those and of their locks.
type Upkeep struct {
	Keys int
	// Renewed is the earliest of the leases' last renewals, and [Never] without a lease that a run can wait for. It is negative if a key is
	// missing, a lease was never renewed, or etcd did not answer.
	Renewed time.Duration
}

// HasLeasedKeys reports whether the client has a key under a lease.
func (l *Log) HasLeasedKeys() bool { return len(l.keys) > 0 }

// RequiredKeys returns the keys that must exist now, such as registrations and locks. wrong is when something was wrong.
func (l *Log) RequiredKeys(wrong trouble.Spans) (required []string) {
	keys := slices.Sorted(maps.Keys(l.keys))
	var replacements []string // new keys whose first renewal is not due yet
	for _, key := range keys {
		k := l.keys[key]
		if !k.required {
			continue
		}
		if k.lease.due() >= l.now {
			required = append(required, key)
			continue
		}
		if silence, stopped := k.lease.stopped(l.now); stopped && !wrong.Overlaps(silence) && l.renewsAnother(k.lease) {
			delete(l.keys, key)
			continue
		}
		i := slices.IndexFunc(keys, func(other string) bool {
			return l.replaces(l.keys[other], k) && l.areAlike(other, key) && !slices.Contains(replacements, other)
		})
		switch {
		case i < 0:
			required = append(required, key)
		case l.keys[keys[i]].required:
			l.keys[keys[i]].spare = false
			delete(l.keys, key)
		default:
			replacements = append(replacements, keys[i])
		}
	}
	return append(required, replacements...)
}

// areAlike reports whether both keys are a lock's, or neither is. A registration may share its folder with the queue of a mutex.
func (l *Log) areAlike(a, b string) bool {
	if Contains(l.Locks, a) && Contains(l.Locks, b) {
		return l.keys[a].namesLease == l.keys[b].namesLease
	}
	return Contains(l.Locks, a) == Contains(l.Locks, b)
}

// renewsAnother reports whether the client has renewed another lease since this one became overdue, or keeps a key whose lease is not.
func (l *Log) renewsAnother(overdue *lease) bool {
	for _, other := range l.leases {
		if other.renewals > 0 && other.last > overdue.due() {
			return true
		}
	}
	for _, k := range l.keys {
		if k.required && k.lease.due() >= l.now {
			return true
		}
	}
	return false
}

// replaces reports whether a key can take the place of an old one. Until its lease is renewed, only the same TTL tells it from a key that
// is meant to expire.
func (l *Log) replaces(k, old *leasedKey) bool {
	const overlap = time.Second // the old lease may get a last renewal after the new key was put
	return k != nil && k.spare && k.lease != old.lease && k.added >= old.lease.last-overlap && k.lease.due() >= l.now &&
		(k.required || k.lease.ttl == old.lease.ttl)
}
