package record

import (
	"math"
	"slices"
	"strings"
	"time"
)

// Ownership is a period in which a manager claimed to hold a lock: from the first to the last instant at which the
// claim was seen. To is negative while the claim lasts.
type Ownership struct {
	Cluster string
	Thing   Subject
	// Key is the manager's key that makes it the owner, and Lease is that key's lease.
	Key   string
	Lease int64
	From  time.Duration
	To    time.Duration
	// Until is the last instant for which the manager claims the lock unless it hears from the cluster again. Negative: it names none.
	Until time.Duration
	// Granted means that the manager did not report this itself: a replica of a Kubernetes controller holds a Lease object, as its API
	// server noted.
	Granted bool
}

// OwnedUntil is the end of a claim: the last instant at which it was seen, or its Until, whichever is first.
func (r *Record) OwnedUntil(o Ownership) time.Duration {
	to := r.Ended(o.To)
	if o.To < 0 && r.ManagerClose >= 0 && !o.Granted { // a Lease object outlives its holder
		to = min(to, r.ManagerClose)
	}
	if o.Until >= 0 {
		to = max(o.From, min(to, o.Until))
	}
	return to
}

// Holding is a period in which an owner's or waiter's key existed in a cluster, as read from the most up-to-date member. To is negative
// while the key exists.
type Holding struct {
	Cluster string
	Key     string
	Lease   int64
	From    time.Duration
	To      time.Duration
	// Created is the revision at which the key was created. Gone is a revision at which it no longer existed, and Member the member that
	// showed it.
	Created, Gone int64
	Member        string
}

// Lease is a lease that a cluster granted to a manager, and when the manager got the response. Without a response it is not recorded.
type Lease struct {
	Cluster string
	ID      int64
	Manager int
	At      time.Duration
	// Renewed is when a renewal was last confirmed to the manager.
	Renewed time.Duration
	// Returned means that the manager has asked to revoke it. If that request is not carried out, the lease expires.
	Returned bool
}

// Taken is a key that a fault may have deleted at an instant, alone or with its lease. Its owner is not notified.
type Taken struct {
	Cluster, Key string
	At           time.Duration
}

// TakesKeys records that a fault is about to take keys from their owners.
func (r *Recorder) TakesKeys(cluster string, keys ...string) {
	r.update(func(at time.Duration, rec *Record) {
		for _, key := range keys {
			rec.Taken = append(rec.Taken, Taken{cluster, key, at})
		}
	})
}

// resolveClaimKeys completes the claims of managers that name only the prefix of a lock. Each claim rests on the manager's longest-lived
// key under that prefix that is not under another manager's lease. On an external cluster the owners of keys are unknown, so it rests on
// the oldest surviving key, which the others wait for.
func resolveClaimKeys(managers ...*Record) {
	grantee := map[Lease]int{}
	for _, l := range managers[0].Leases {
		grantee[Lease{Cluster: l.Cluster, ID: l.ID}] = l.Manager
	}
	for _, m := range managers {
		for i := range m.Owned {
			if o := &m.Owned[i]; o.Lease == 0 {
				m.resolveClaimKey(o, grantee)
			}
		}
	}
}

// resolveClaimKey completes one claim. grantee has the number of the manager that got each lease.
func (r *Record) resolveClaimKey(o *Ownership, grantee map[Lease]int) {
	prefix := o.Key
	settled := o.From + r.Bounds().Calm() // the harness has seen the claim's key by then
	longest := time.Duration(-1)
	for _, h := range r.Holdings {
		by, known := grantee[Lease{Cluster: h.Cluster, ID: h.Lease}]
		isOfLock := h.Cluster == o.Cluster && strings.HasPrefix(h.Key, prefix)
		if !isOfLock || known && by != r.Manager {
			continue
		}

		lasts := r.Ended(h.To)
		if r.Beside > 0 && lasts > settled {
			lasts = math.MaxInt64 - time.Duration(h.Created) // the oldest wins
		}
		seenInTime := h.From <= settled
		isLastResort := longest < 0 && h.From <= r.OwnedUntil(*o)
		if lasts > max(o.From, longest) && (seenInTime || isLastResort) {
			longest = lasts
			o.Key, o.Lease = h.Key, h.Lease
		}
	}
}

// Owns records that the manager claims a lock from now on. The caller sets all fields except To and From; for a granted claim it sets From
// too.
func (r *Recorder) Owns(o Ownership) *OpenOwnership {
	open := &OpenOwnership{recorder: r, index: -1}
	r.update(func(at time.Duration, rec *Record) {
		open.index = len(rec.Owned)
		if o.To = -1; !o.Granted {
			o.From = at
		}
		rec.Owned = append(rec.Owned, o)
	})
	return open
}

// OpenOwnership is a recorded claim.
type OpenOwnership struct {
	recorder *Recorder
	index    int
}

// Until records for how long the manager claims the lock unless it hears from the cluster again; negative: it does not say.
func (o *OpenOwnership) Until(until time.Duration) {
	o.change(func(own *Ownership) { own.Until = until })
}

// End records that the claim was seen for the last time at an instant. It may have been made just before it was recorded.
func (o *OpenOwnership) End(at time.Duration) {
	o.change(func(own *Ownership) { own.To = max(at, own.From) })
}

func (o *OpenOwnership) change(f func(*Ownership)) {
	o.recorder.update(func(_ time.Duration, rec *Record) {
		if o.index >= 0 && rec.Owned[o.index].To < 0 {
			f(&rec.Owned[o.index])
		}
	})
}

// Held records that a key exists from now on. It returns a function that records that the key is gone. The caller sets all fields but From,
// To, Gone and Member.
func (r *Recorder) Held(h Holding) (gone func(member string, revision int64)) {
	i := -1
	r.update(func(at time.Duration, rec *Record) {
		i = len(rec.Holdings)
		h.From, h.To = at, -1
		rec.Holdings = append(rec.Holdings, h)
	})
	return func(member string, revision int64) {
		r.update(func(at time.Duration, rec *Record) {
			if i >= 0 && rec.Holdings[i].To < 0 {
				rec.Holdings[i].To, rec.Holdings[i].Gone, rec.Holdings[i].Member = at, revision, member
			}
		})
	}
}

// Granted records that the manager received a new lease.
func (r *Recorder) Granted(cluster string, id int64) {
	r.update(func(at time.Duration, rec *Record) {
		rec.Leases = append(rec.Leases, Lease{Cluster: cluster, ID: id, Manager: rec.Manager, At: at, Renewed: at})
	})
}

// Renewed records that a lease renewal was confirmed to the manager.
func (r *Recorder) Renewed(cluster string, id int64) {
	r.lease(cluster, id, func(l *Lease, at time.Duration) { l.Renewed = at })
}

// Returns records that the manager is about to request the revocation of a lease.
func (r *Recorder) Returns(cluster string, id int64) {
	r.lease(cluster, id, func(l *Lease, _ time.Duration) { l.Returned = true })
}

func (r *Recorder) lease(cluster string, id int64, change func(l *Lease, at time.Duration)) {
	r.update(func(at time.Duration, rec *Record) {
		for i, l := range slices.Backward(rec.Leases) { // a client that chooses its IDs may be granted the same one again
			if l.Cluster == cluster && l.ID == id {
				change(&rec.Leases[i], at)
				return
			}
		}
	})
}
