package chaos

import (
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness"
)

const (
	// maxTTL is the longest TTL that Settle waits out.
	maxTTL = 5 * time.Minute
	// leaseMargin allows for the time between etcd's renewal of a lease and the response.
	leaseMargin = 50 * time.Millisecond
)

// leases follows the leases as their clients see them. A lease is lost for its client once its TTL has passed without a renewal, even if a
// new leader has extended it.
type leases struct {
	live       map[leaseID]lease
	known      []leaseID // all that a client has had, since etcd may keep a lease that is lost for its client
	revoked    leaseID   // the last, whose renewal may still be on its way back
	obstacles  []*period
	longestTTL time.Duration // of those that were renewed
	lost       bool          // a fault has taken one
	ranOut     bool          // one was not renewed in time, with or without a fault
	losses     map[int]int   // how often a fault has taken leases, by the number of their client
}

type leaseID struct {
	cluster *harness.Cluster
	id      int64
}

// lease lasts from its last renewal until it runs out.
type lease struct {
	period
	owner   client
	renewed bool
	orphan  bool // its process was killed, so no fault takes it

	earlierLosses int // those of its owner, at its last renewal
}

type period struct{ from, to time.Time } // to is zero until it is known

func (p period) overlaps(other *period) bool {
	if other.from.After(p.to) {
		return false
	}
	return other.to.IsZero() || !other.to.Before(p.from)
}

// knownIn returns the ids of the leases that a cluster's clients have been granted or have renewed, sorted.
func (l *leases) knownIn(c *harness.Cluster) (ids []int64) {
	for _, id := range l.known {
		if id.cluster == c {
			ids = append(ids, id.id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// noteLoss notes that a fault has taken a lease. The leases that a client loses together count as one loss.
func (l *leases) noteLoss(lost lease) {
	if l.losses == nil {
		l.losses = map[int]int{}
	}
	number := lost.owner.number
	l.losses[number] = max(l.losses[number], lost.earlierLosses+1)
	l.lost = true
}

func (l *leases) traitsOf(m *message) trait {
	if m.is(isRenewal) && l.live[leaseID{m.cluster, m.lease}].renewed {
		return leased | renewsAgain
	}
	for id := range l.live {
		if id.cluster == m.cluster {
			return leased
		}
	}
	return 0
}

// obstruct notes that a fault may keep the code from renewing its leases until end is called, if it obstructs.
func (r *Run) obstruct(obstructs bool) (end func()) {
	p := &period{from: time.Now()}
	if obstructs {
		r.locked(func() { r.leases.obstacles = append(r.leases.obstacles, p) })
	}
	return func() { r.locked(func() { p.to = time.Now() }) }
}

// noteLease notes a response that grants, renews or revokes a lease.
func (r *Run) noteLease(from client, request, response any, answered time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	_, renewed := response.(*pb.LeaseKeepAliveResponse)
	extend := func(id int64, ttl time.Duration) {
		key := leaseID{from.cluster, id}
		if _, isLive := r.leases.live[key]; !isLive {
			r.leases.known = append(r.leases.known, key)
		}
		validity := period{answered, answered.Add(ttl - leaseMargin)}
		r.leases.live[key] = lease{period: validity, owner: from, renewed: renewed, earlierLosses: r.leases.losses[from.number]}
	}

	switch response := response.(type) {
	case *pb.LeaseGrantResponse:
		r.leases.revoked = leaseID{} // a client may choose that id again
		extend(response.GetID(), time.Duration(response.GetTTL())*time.Second)
	case *pb.LeaseRevokeResponse:
		r.leases.revoked = leaseID{from.cluster, request.(*pb.LeaseRevokeRequest).GetID()}
		delete(r.leases.live, r.leases.revoked)
	case *pb.LeaseKeepAliveResponse:
		ttl := time.Duration(response.GetTTL()) * time.Second
		if ttl > 0 && r.leases.revoked != (leaseID{from.cluster, response.GetID()}) {
			extend(response.GetID(), ttl)
		}
		if ttl >= r.outageTime && !r.shared.Filter.offers(placement{fault: kindNamed("expired")}) {
			r.gaps[LongLease] = "TTL " + ttl.String()
		}
		r.leases.longestTTL = max(r.leases.longestTTL, ttl)
	}
}

// expireLeases removes the leases that have run out. The caller holds r.mu.
func (r *Run) expireLeases() {
	now := time.Now()
	var expired []lease
	for id, l := range r.leases.live {
		if !now.Before(l.to) {
			expired = append(expired, l)
			delete(r.leases.live, id)
		}
	}

	slices.SortFunc(expired, func(a, b lease) int { return a.owner.number - b.owner.number }) // for a story that repeats
	for _, l := range expired {
		r.leases.ranOut = true
		if !l.orphan && slices.ContainsFunc(r.leases.obstacles, l.overlaps) {
			r.leases.noteLoss(l)
		}
		r.recordAt(l.to.Add(leaseMargin), &event{who: l.owner.String(), what: "lease", result: "not renewed within its TTL"})
	}
}

// NoteRevocation notes that a fault is about to revoke the leases of a cluster.
func (r *Run) NoteRevocation(c *harness.Cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, l := range r.leases.live {
		if id.cluster == c {
			r.leases.noteLoss(l)
			delete(r.leases.live, id)
		}
	}
}

// LeaseLost reports whether a fault has revoked a lease, or has been in the way of its renewal until it ran out.
func (r *Run) LeaseLost() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	if r.leases.lost {
		r.gaps[Excused] = r.plan.String()
	}
	return r.leases.lost
}
