package recorder

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// TakesKeys records that a fault is about to delete the given keys of managers, or to revoke their leases.
func (r *Recorder) TakesKeys(cluster string, keys ...string) {
	r.update(func(at time.Duration, rec *record.Record) {
		for _, key := range keys {
			rec.Taken = append(rec.Taken, record.Taken{Cluster: cluster, Key: key, At: at})
		}
	})
}

// resolveClaimKeys fills in the Key and Lease of each claim for which the manager reported only the lock's prefix. It chooses the key under
// that prefix that survived longest, ignoring keys under another manager's lease. On an external cluster the harness does not know who was
// granted a lease, so it chooses the oldest surviving key, which is the one that holds an etcd lock.
func resolveClaimKeys(managers ...*record.Record) {
	grantee := map[record.Lease]int{}
	for _, l := range managers[0].Leases {
		grantee[record.Lease{Cluster: l.Cluster, ID: l.ID}] = l.Manager
	}
	for _, m := range managers {
		for i := range m.Owned {
			if o := &m.Owned[i]; o.Lease == 0 {
				prefix := o.Key
				first := resolveClaimKey(m, o, grantee)
				o.LaterKeys = laterKeys(m, *o, prefix, first, grantee)
			}
		}
	}
}

// resolveClaimKey fills in the Key and Lease of one claim, and returns that key, which is zero if there is none. grantee maps each lease to
// the number of the manager that was granted it.
func resolveClaimKey(r *record.Record, o *record.Ownership, grantee map[record.Lease]int) (key record.Holding) {
	prefix := o.Key
	settled := o.From + r.Bounds().DeliveryTime() // the harness has seen the claim's key by then
	longest := time.Duration(-1)
	for _, h := range r.Holdings {
		by, known := grantee[record.Lease{Cluster: h.Cluster, ID: h.Lease}]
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
			key, o.Key, o.Lease = h, h.Key, h.Lease
		}
	}
	return key
}

// laterKeys returns the [record.Ownership.LaterKeys] of a claim to the lock under prefix. key is the claim's first key.
func laterKeys(r *record.Record, o record.Ownership, prefix string, key record.Holding, grantee map[record.Lease]int) []record.Holding {
	if key.Key == "" {
		return nil
	}

	var later []record.Holding
	end := r.OwnedUntil(o) - r.Timing.Slack // in real time, the harness may see the end of a claim late
	for _, h := range r.Holdings {
		isOfLock := h.Cluster == o.Cluster && strings.HasPrefix(h.Key, prefix)
		isOwn := grantee[record.Lease{Cluster: h.Cluster, ID: h.Lease}] == r.Manager
		outlastsKey := key.To >= 0 && (h.To < 0 || h.To > key.To)
		h.From = max(h.From, key.To)
		if !isOfLock || !isOwn || !outlastsKey || h.From >= end {
			continue
		}

		if h.Lease != key.Lease {
			later = append(later, h)
		}
		key = h
	}
	return later
}

// Owns records that the manager claims a lock from now on. It sets o.To, and also o.From unless o.Granted is set. The caller sets the other
// fields.
func (r *Recorder) Owns(o record.Ownership) *OpenOwnership {
	open := &OpenOwnership{recorder: r, index: -1}
	r.update(func(at time.Duration, rec *record.Record) {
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
	o.change(func(own *record.Ownership) { own.Until = until })
}

// End ends the claim at the time when the harness last saw it. That time may be slightly before the claim was recorded, in which case the
// claim gets a length of zero.
func (o *OpenOwnership) End(at time.Duration) {
	o.change(func(own *record.Ownership) { own.To = max(at, own.From) })
}

func (o *OpenOwnership) change(f func(*record.Ownership)) {
	o.recorder.update(func(_ time.Duration, rec *record.Record) {
		if o.index >= 0 && rec.Owned[o.index].To < 0 {
			f(&rec.Owned[o.index])
		}
	})
}

// Held records that a key exists from now on. It returns a function that records that the key is gone. The caller sets all fields but From,
// To, Gone and Member.
func (r *Recorder) Held(h record.Holding) (gone func(member string, revision int64)) {
	i := -1
	r.update(func(at time.Duration, rec *record.Record) {
		i = len(rec.Holdings)
		h.From, h.To = at, -1
		rec.Holdings = append(rec.Holdings, h)
	})
	return func(member string, revision int64) {
		r.update(func(at time.Duration, rec *record.Record) {
			if i >= 0 && rec.Holdings[i].To < 0 {
				rec.Holdings[i].To, rec.Holdings[i].Gone, rec.Holdings[i].Member = at, revision, member
			}
		})
	}
}

// Granted records that the manager received a new lease.
func (r *Recorder) Granted(cluster string, id int64) {
	r.update(func(at time.Duration, rec *record.Record) {
		r.grants[leaseID{cluster, id}] = len(rec.Leases)
		rec.Leases = append(rec.Leases, record.Lease{Cluster: cluster, ID: id, Manager: rec.Manager, At: at, Renewed: at})
	})
}

// Renewed records that a lease renewal was confirmed to the manager.
func (r *Recorder) Renewed(cluster string, id int64) {
	r.lease(cluster, id, func(l *record.Lease, at time.Duration) { l.Renewed, l.Unanswered = at, 0 })
}

// Renews records that the manager sends a renewal of a lease.
func (r *Recorder) Renews(cluster string, id int64) {
	r.lease(cluster, id, func(l *record.Lease, at time.Duration) { l.Unanswered = cmp.Or(l.Unanswered, at) })
}

// Returns records that the manager is about to request the revocation of a lease.
func (r *Recorder) Returns(cluster string, id int64) {
	r.lease(cluster, id, func(l *record.Lease, _ time.Duration) { l.Returned = true })
}

func (r *Recorder) lease(cluster string, id int64, change func(l *record.Lease, at time.Duration)) {
	r.update(func(at time.Duration, rec *record.Record) {
		if i, ok := r.grants[leaseID{cluster, id}]; ok {
			change(&rec.Leases[i], at)
		}
	})
}
