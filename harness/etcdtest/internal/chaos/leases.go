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

// leases tracks the leases as their clients see them. A client must consider its lease lost once the TTL has passed without a renewal, even
// if a new etcd leader has extended the lease.
type leases struct {
	live       map[leaseID]lease
	known      []leaseID // every lease that a client has had; etcd may still have one that is not in live
	revoked    leaseID   // the last lease revoked; a late response to its renewal must not revive it
	obstacles  []*period
	longestTTL time.Duration // the longest TTL of any lease that was renewed
	lost       bool          // a fault has caused the loss of a lease
	ranOut     bool          // a lease was not renewed in time, with or without a fault
	losses     map[int]int   // by client number, how often a fault has cost that client its leases
}

type leaseID struct {
	cluster *harness.Cluster
	id      int64
}

// lease is a live lease. Its period runs from its grant or last renewal until it expires.
type lease struct {
	period
	owner   client
	renewed bool
	orphan  bool // the test has killed its owner, so its expiry is not blamed on a fault

	earlierLosses int // leases.losses of its owner at the time of its last renewal
}

type period struct{ from, to time.Time } // to is zero while the period has not ended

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

// noteLoss records that a fault has cost a client a lease. Leases that the client loses together count as one loss.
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

// obstruct records a period, lasting until end is called, in which a fault may keep the code from renewing its leases. A lease whose last
// TTL overlaps such a period, and that expires, counts as lost to a fault. If obstructs is false, nothing is recorded.
func (r *Run) obstruct(obstructs bool) (end func()) {
	p := &period{from: time.Now()}
	if obstructs {
		r.locked(func() { r.leases.obstacles = append(r.leases.obstacles, p) })
	}
	return func() { r.locked(func() { p.to = time.Now() }) }
}

// noteLease updates the live leases if response grants, renews or revokes one. answered is when etcd sent the response.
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
		// Forget the last revoked lease, because a client may have chosen the same id for the new one.
		r.leases.revoked = leaseID{}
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

	// Sort the leases, so that the story does not depend on the order of the map.
	slices.SortFunc(expired, func(a, b lease) int { return a.owner.number - b.owner.number })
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

// LeaseLost reports whether a fault has revoked a lease, or has hindered its renewal until it expired.
func (r *Run) LeaseLost() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	if r.leases.lost {
		r.gaps[Excused] = r.plan.String()
	}
	return r.leases.lost
}
