package rpc

import (
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// Stats describe one manager's requests of one kind. Request is the first of them.
type Stats struct {
	request.Request
	Manager int
	// First and Last are the arrival times of the first and the last request. Succeeded is the arrival time of the last request that
	// succeeded, or zero if none did.
	First, Last, Succeeded time.Duration
	// Wrote is the arrival time of the last transaction that put or deleted a key, or zero if none did.
	Wrote time.Duration
	// Leased means that at least one of the requests tried to put a key under a lease.
	Leased bool
}

// Lease is a lease that a manager was granted. Renewed is zero until its first renewal.
type Lease struct {
	ID                    int64
	Manager               int
	TTL, Granted, Renewed time.Duration
}

// Count starts collecting statistics and tracking leases. sites are the kinds of requests that were seen in earlier runs without a fault,
// if there were such runs.
func (r *Requests) Count(sites []trial.Site) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counting = true
	r.index = map[source]int{}
	r.sites = sites
}

// Stats returns the statistics of each kind, in the order of their first requests.
func (r *Requests) Stats() []Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.stats)
}

// Leases returns the leases in the order of their grants, without those passed to Forget.
func (r *Requests) Leases() []Lease {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.leases)
}

// Forget stops tracking a lease that has been revoked or has expired.
func (r *Requests) Forget(id int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leases = slices.DeleteFunc(r.leases, func(l Lease) bool { return l.ID == id })
}

// count adds a request to the statistics. The caller must call end with the request's result.
func (r *Requests) count(manager int, of Call) (end func(response any, err error)) {
	now, from := r.Run.Elapsed(), source{manager, of.Kind}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.counting {
		return func(any, error) {}
	}
	i, known := r.index[from]
	if !known {
		i = len(r.stats)
		r.index[from], r.stats = i, append(r.stats, Stats{Request: of.Request, Manager: manager, First: now})
	}
	r.stats[i].Last = now
	if of.Lease != 0 {
		r.stats[i].Leased = true
	}
	return func(response any, err error) {
		if err != nil {
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.stats[i].Succeeded = max(r.stats[i].Succeeded, now)
		if txn, ok := response.(*pb.TxnResponse); ok && request.Wrote(txn) {
			r.stats[i].Wrote = max(r.stats[i].Wrote, now)
		}
		if grant, ok := response.(*pb.LeaseGrantResponse); ok {
			const century = 100 * 365 * 24 * 60 * 60
			ttl := time.Duration(min(grant.GetTTL(), century)) * time.Second // capped, so that adding it to a time cannot overflow
			r.leases = append(r.leases, Lease{ID: grant.GetID(), Manager: manager, TTL: ttl, Granted: now})
		}
	}
}

func (r *Requests) countRenewal(response *pb.LeaseKeepAliveResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.leases, func(l Lease) bool { return l.ID == response.GetID() }); i >= 0 && response.GetTTL() > 0 {
		r.leases[i].Renewed = r.Run.Elapsed()
	}
}
