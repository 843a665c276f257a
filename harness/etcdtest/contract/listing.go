package contract

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/direct"
	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// registration is the workload of TestRegistration. It mirrors all keys of etcd in order to check which instances are registered.
type registration struct {
	*run
	own *instance

	// run.model guards the following fields.
	keys      []*mvccpb.KeyValue // all keys in etcd, sorted
	byLease   bool               // a key belongs to the instance that uses its lease, whatever address it contains
	lastSeen  map[*instance]time.Time
	addresses map[*instance]*observe.Addresses
	times     map[int64]time.Time // when the test first saw each revision that wrote a key
}

var addrRE = regexp.MustCompile(`10\.0\.\d+\.\d+:\d+`)

func newRegistration(run *run) *registration {
	r := &registration{run: run, byLease: run.profile.HidesAddress, lastSeen: map[*instance]time.Time{}, times: map[int64]time.Time{}}
	r.addresses = map[*instance]*observe.Addresses{}
	go direct.Mirror(r.t.Context(), r.direct, func(keys map[string]*mvccpb.KeyValue) {
		r.setKeys(keys)
		r.look()
	})
	// Wait until the mirror has opened its watch, so that it sees the component's first write.
	goroutine.CurrentBubble().Settle()

	r.every(10*lookInterval, r.look)
	return r
}

func (r *registration) setKeys(keys map[string]*mvccpb.KeyValue) {
	r.model.Lock()
	defer r.model.Unlock()
	r.keys = nil
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		kv := keys[key]
		r.keys = append(r.keys, kv)
		r.times[kv.ModRevision] = cmp.Or(r.times[kv.ModRevision], time.Now())
	}
}

// keysOf returns the keys that register an instance. They may have been written by an earlier process with the same address. The caller
// holds r.model.
func (r *registration) keysOf(i *instance) (keys []*mvccpb.KeyValue) {
	for _, key := range r.keys {
		registers := slices.Contains(addrRE.FindAllString(string(key.Key)+" "+string(key.Value), -1), i.addr)
		if r.byLease {
			registers = r.observer.Ledger.Writer(key.Lease) == i.number
		}
		if registers {
			keys = append(keys, key)
		}
	}
	return keys
}

// keyOf returns a key that registers an instance, or "".
func (r *registration) keyOf(i *instance) string {
	r.model.Lock()
	defer r.model.Unlock()
	if keys := r.keysOf(i); len(keys) > 0 {
		return string(keys[0].Key)
	}
	return ""
}

// keysLackingAddr returns the keys of an instance that have returned without its address in their value. The caller holds r.model.
func (r *registration) keysLackingAddr(i *instance) []string {
	if r.addresses[i] == nil {
		r.addresses[i] = new(observe.Addresses)
	}
	return r.addresses[i].Lacking(i.addr, r.keysOf(i))
}

// look checks the invariants for the newest instance with each address.
func (r *registration) look() {
	r.model.Lock()
	defer r.model.Unlock()
	all := r.allInstances()
	for n, i := range all {
		if slices.ContainsFunc(all[n+1:], func(later *instance) bool { return later.number == i.number }) {
			continue
		}

		r.keysLackingAddr(i) // it has to see every value, and listed reports the result
		keys := r.keysOf(i)
		for _, key := range keys {
			r.lastSeen[i] = time.Now()
			r.checkLease(i, key)
		}
		if !i.leaving.Load() {
			r.checkGaps(i, keys)
		}
	}
}

// checkLease checks that the TTL of a key's lease is not too long, and that the key expires in time after its instance was stopped or
// killed.
func (r *registration) checkLease(i *instance, key *mvccpb.KeyValue) {
	ttl := r.observer.Ledger.TTL(key.Lease)
	// A key that is less than a second old may be a temporary key of the component's startup, whose TTL does not matter.
	if time.Since(r.times[key.CreateRevision]) >= time.Second {
		r.violate(expires, r.leaseFits(ttl))
	}

	over := i.over.Load()
	if over == nil || ttl == 0 {
		return
	}
	// The limit is more than one TTL, because the instance may have renewed the lease once more as it ended.
	limit := ttl*3/2 + 5*time.Second
	if min(time.Since(*over), time.Since(r.observer.LastFault(i.number))) <= limit {
		return
	}

	promise := stops
	if r.hasEnding(byKill) {
		promise = expires
	}
	const text = "%q is in etcd %v after the end of client %d, although its lease lasts %v"
	r.violate(promise, failure(checkGone, text, key.Key, limit, i.number, ttl))
}

// checkGaps checks that an instance which no fault has affected stays registered once it has written its key. If the instance replaces a
// killed process, it must also write its own key soon after the old process's key has expired.
func (r *registration) checkGaps(i *instance, keys []*mvccpb.KeyValue) {
	hasWritten := slices.ContainsFunc(keys, func(key *mvccpb.KeyValue) bool { return !r.times[key.ModRevision].Before(i.started) })
	registered := hasWritten || i.term.active && len(keys) > 0
	lost := i.term.update(registered) && !registered
	if registered || i.isExposed() {
		return
	}

	isSuccessor := r.hasEnding(byKill)
	seen, wasSeen := r.lastSeen[i]
	limit := r.TTL + r.profile.StartTime + 2*time.Second
	if isSuccessor && wasSeen && i.term.count == 0 && time.Since(seen) > limit {
		r.violate(predecessor, failure(checkSuccessor, "a TTL after the key of its predecessor has expired, it has not written its own"))
	}

	// A first key that lasts less than a second may be temporary, such as a lock that the component holds while it chooses its real key.
	isStartup := i.term.count == 1 && i.term.length() < time.Second
	if !lost || isStartup {
		return
	}
	r.lapsed.Store(true)
	const text = "the key of client %d is gone after %v, although no fault has reached it"
	hasNeighbour := slices.ContainsFunc(r.allInstances(), func(other *instance) bool { return other.number != i.number })
	switch {
	case hasNeighbour && !r.profile.Lapses:
		r.violate(neighbours, failure(checkNeighbour, text, i.number, i.term.length()))
	case isSuccessor && !r.profile.Lapses:
		r.violate(predecessor, failure(checkSuccessor, text, i.number, i.term.length()))
	default:
		r.violate(registers, failure(checkNoGap, text, i.number, i.term.length()))
	}
}

// survey finds out how to recognize the component's keys, which TTL they have, and whether the registration has gaps even without faults.
func (r *registration) survey() (p chaos.Profile) {
	listed := r.begin()
	registersLastingly := func() bool {
		err := r.wait(r.Within, nil, listed)
		// The first key may be a temporary key of the startup, so check again a second later.
		time.Sleep(time.Second)
		return err == nil && r.wait(r.Within, nil, listed) == nil
	}
	if !registersLastingly() {
		r.model.Lock()
		r.byLease = true
		r.model.Unlock()
		if !registersLastingly() {
			return p
		}
		p.HidesAddress = true
		r.remark(registers, "no key or value has p.Addr, so any key that it writes under a lease counts as its registration")
	}

	r.model.Lock()
	for _, key := range r.keysOf(r.own) {
		p.Lease = max(p.Lease, r.observer.Ledger.TTL(key.Lease))
		p.StartTime = max(p.StartTime, r.times[key.CreateRevision].Sub(r.own.started))
	}
	r.model.Unlock()
	r.remarkOnLease(expires, p.Lease)

	time.Sleep(r.surveyTime())
	p.Lapses = r.lapsed.Load()
	return p
}
