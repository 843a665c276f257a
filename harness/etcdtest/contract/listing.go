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
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// registration is the workload and the model of a registration.
type registration struct {
	*run
	own *instance

	// The mutex of the model guards these.
	keys     []*mvccpb.KeyValue // all that etcd has, sorted
	byLease  bool               // a key counts by its lease, and not by the address in it
	lastSeen map[*instance]time.Time
	times    map[int64]time.Time // of each revision that has written a key
}

var addrRE = regexp.MustCompile(`10\.0\.\d+\.\d+:\d+`)

func newRegistration(run *run) *registration {
	r := &registration{run: run, byLease: run.profile.HidesAddress, lastSeen: map[*instance]time.Time{}, times: map[int64]time.Time{}}
	go direct.Mirror(r.t.Context(), r.direct, func(keys map[string]*mvccpb.KeyValue) {
		r.setKeys(keys)
		r.look()
	})
	goroutine.CurrentBubble().Settle() // its watch is open before the first write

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

// keysOf returns the keys that register an instance. They may be a predecessor's. The caller holds the model's mutex.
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

// look checks the invariants for the newest instance with each address.
func (r *registration) look() {
	r.model.Lock()
	defer r.model.Unlock()
	all := r.allInstances()
	for n, i := range all {
		if slices.ContainsFunc(all[n+1:], func(later *instance) bool { return later.number == i.number }) {
			continue
		}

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

// checkLease checks the length of a key's lease, and that nothing renews it for long once its instance has ended.
func (r *registration) checkLease(i *instance, key *mvccpb.KeyValue) {
	ttl := r.observer.Ledger.TTL(key.Lease)
	if time.Since(r.times[key.CreateRevision]) >= time.Second { // or it may be one of its startup
		r.violate(expires, r.leaseFits(ttl))
	}

	over := i.over.Load()
	if over == nil || ttl == 0 {
		return
	}
	limit := ttl*3/2 + 5*time.Second // allows for one last renewal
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

// checkGaps checks that an instance stays registered once it has written its key, and that it writes one soon after a predecessor's.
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

	isStartup := i.term.count == 1 && i.term.length() < time.Second // such as a lock, under which it chooses its key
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

// survey finds out which keys register it, their lease, and whether it has gaps by itself.
func (r *registration) survey() (p chaos.Profile) {
	listed := r.begin()
	registersLastingly := func() bool {
		err := r.wait(r.Within, nil, listed)
		time.Sleep(time.Second) // the first key may be one of its startup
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
