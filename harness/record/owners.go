package record

import (
	"math"
	"slices"
	"strings"
	"time"
)

// Ownership is a claim: a period in which a manager claimed to hold a lock. From and To are the first and the last time at which
// the harness saw the claim. To is negative while the claim lasts.
type Ownership struct {
	Cluster string
	Lock    Subject
	// Key is the manager's key that makes it the owner, and Lease is that key's lease.
	Key   string
	Lease int64
	From  time.Duration
	To    time.Duration
	// Until is when the claim expires unless the manager gets another response from the cluster. It is negative if the claim has no expiry.
	Until time.Duration
	// Granted means that the manager did not report this claim itself. The manager is a replica of a Kubernetes controller, and the API
	// server's log shows that it holds a Lease object.
	Granted bool
}

// OwnedUntil returns the end of a claim: the last time at which the harness saw it, or its expiry if that is earlier.
func (r *Record) OwnedUntil(o Ownership) time.Duration {
	to := r.Ended(o.To)
	// Closing a manager ends the claims that it reported. A Lease object, however, stays valid after its holder is gone.
	if o.To < 0 && r.ManagerClose >= 0 && !o.Granted {
		to = min(to, r.ManagerClose)
	}
	if o.Until >= 0 {
		to = max(o.From, min(to, o.Until))
	}
	return to
}

// Holding is a period in which the key of a lock's holder or waiter existed, according to the most up-to-date member of the cluster. To is
// negative while the key exists.
type Holding struct {
	Cluster string
	Key     string
	Lease   int64
	From    time.Duration
	To      time.Duration
	// Created is the revision at which the key was created. Gone is a revision at which the key no longer existed, and Member is the member
	// from which the harness read that.
	Created, Gone int64
	Member        string
}

// Lease is a lease that a cluster granted to a manager. At is when the manager got the response. A lease whose response never reached the
// manager is not recorded.
type Lease struct {
	Cluster string
	ID      int64
	Manager int
	At      time.Duration
	// Renewed is when the manager last received the response to a renewal. Before the first renewal, it equals At.
	Renewed time.Duration
	// Returned means that the manager has sent a request to revoke the lease. If that request fails, the lease stays until it expires.
	Returned bool
}

// Taken records that a fault may have deleted a manager's key, either directly or by revoking its lease. etcd does not notify the manager.
type Taken struct {
	Cluster, Key string
	At           time.Duration
}

// TakesKeys records that a fault is about to delete the given keys of managers, or to revoke their leases.
func (r *Recorder) TakesKeys(cluster string, keys ...string) {
	r.update(func(at time.Duration, rec *Record) {
		for _, key := range keys {
			rec.Taken = append(rec.Taken, Taken{cluster, key, at})
		}
	})
}

// resolveClaimKeys fills in the Key and Lease of each claim for which the manager reported only the lock's prefix. It chooses the key under
// that prefix that survived longest, ignoring keys under another manager's lease. On an external cluster the harness does not know who was
// granted a lease, so it chooses the oldest surviving key, which is the one that holds an etcd lock.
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

// resolveClaimKey fills in the Key and Lease of one claim. grantee maps each lease to the number of the manager that was granted it.
func (r *Record) resolveClaimKey(o *Ownership, grantee map[Lease]int) {
	prefix := o.Key
	settled := o.From + r.Bounds().DeliveryTime() // the harness has seen the claim's key by then
	longest := time.Duration(-1)
	for _, h := range r.Holdings {
		by, known := grantee[Lease{Cluster: h.Cluster, ID: h.Lease}]
		isOfLock := h.Cluster == o.Cluster && strings.HasPrefix(h.Key, prefix)
		if !isOfLock || known && by != r.Manager {
			continue
		}

		lasts := r.Ended(h.To)
		if r.Beside > 0 && lasts > settled {
			lasts = math.MaxInt64 - time.Duration(h.Created) // rank the oldest key highest
		}
		seenInTime := h.From <= settled
		isLastResort := longest < 0 && h.From <= r.OwnedUntil(*o)
		if lasts > max(o.From, longest) && (seenInTime || isLastResort) {
			longest = lasts
			o.Key, o.Lease = h.Key, h.Lease
		}
	}
}

// Owns records that the manager claims a lock from now on. It sets o.To, and also o.From unless o.Granted is set. The caller sets the other
// fields.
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

// OpenOwnership is a handle for updating a claim that [Recorder.Owns] has recorded.
type OpenOwnership struct {
	recorder *Recorder
	index    int
}

// Until records when the claim expires unless the manager gets another response from the cluster. A negative time means that the claim has
// no expiry.
func (o *OpenOwnership) Until(until time.Duration) {
	o.change(func(own *Ownership) { own.Until = until })
}

// End ends the claim at the time when the harness last saw it. That time may be slightly before the claim was recorded, in which case the
// claim gets a length of zero.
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
		// Search backwards for the latest grant, because a client that chooses its own lease IDs may use the same ID again.
		for i, l := range slices.Backward(rec.Leases) {
			if l.Cluster == cluster && l.ID == id {
				change(&rec.Leases[i], at)
				return
			}
		}
	})
}
