package intercept

import (
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials/trial"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Stats describe one manager's requests of one kind. Request is the first of them.
type Stats struct {
	request.Request
	Manager int
	// First and Last are when one arrived, and Succeeded when the last one arrived that got no error; zero if all did.
	First, Last, Succeeded time.Duration
	// Leased means that one of them has put a key under a lease.
	Leased bool
}

// Lease is a lease that a manager was granted. Renewed is zero until its first renewal.
type Lease struct {
	ID                    int64
	Manager               int
	TTL, Granted, Renewed time.Duration
}

// Count starts keeping statistics and leases. sites are the requests of the healthy runs, if there were any.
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

// Forget forgets a lease that no longer exists.
func (r *Requests) Forget(id int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leases = slices.DeleteFunc(r.leases, func(l Lease) bool { return l.ID == id })
}

// count counts a request, and returns the function that takes its outcome.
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
		if grant, ok := response.(*pb.LeaseGrantResponse); ok {
			const century = 100 * 365 * 24 * 60 * 60
			ttl := time.Duration(min(grant.GetTTL(), century)) * time.Second // a sum with a larger one could overflow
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
