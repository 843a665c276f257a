package explore

import (
	"cmp"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// lease is a lease ID together with a connection on which that lease was granted or used.
type lease struct {
	id   int64
	conn *grpc.ClientConn
}

func addLease(leases []lease, l lease) []lease {
	if slices.Contains(leases, l) {
		return leases
	}
	return append(leases, l)
}

// noteLeases adds the leases in a message to those of the run, and of the call's caller if it has one. r.mu must be held.
func (r *Run) noteLeases(c *call, message any) {
	var id int64
	switch m := message.(type) {
	case *pb.LeaseGrantResponse:
		id = m.GetID()
	case *pb.LeaseKeepAliveRequest:
		id = m.GetID()
	case interface{ GetLease() int64 }: // a put, a lock or a campaign
		id = m.GetLease()
	case *pb.TxnRequest:
		for _, op := range slices.Concat(m.GetSuccess(), m.GetFailure()) {
			r.noteLeases(c, op.GetRequestPut())
			r.noteLeases(c, op.GetRequestTxn())
		}
	}
	if id == 0 {
		return
	}

	r.leases = addLease(r.leases, lease{id, c.conn})
	if c.caller != nil {
		c.caller.leases = addLease(c.caller.leases, lease{id, c.conn})
	}
}

// allLeases returns the leases that belong to a caller: those that it has granted or used, and those that its clients had before the race,
// unless another caller has used them. The run's mu must be held.
func (c *caller) allLeases() []lease {
	all := slices.Clone(c.leases)
	for _, l := range c.race.earlierLeases {
		used := slices.ContainsFunc(c.race.callers, func(other *caller) bool { return slices.Contains(other.leases, l) })
		if c.conns[l.conn] && !used {
			all = append(all, l)
		}
	}
	return all
}

func (r *race) revokeLeases(c *caller) {
	var leases []lease
	r.run.locked(func() {
		leases = c.allLeases()
		c.leases = nil
		r.earlierLeases = slices.DeleteFunc(r.earlierLeases, func(l lease) bool { return slices.Contains(leases, l) })
	})

	slices.SortFunc(leases, func(a, b lease) int { return cmp.Compare(a.id, b.id) })
	for _, l := range leases {
		if err := r.Revoke(l.conn, l.id); err != nil {
			r.run.locked(func() { r.err = fmt.Errorf("etcdtest: expire a lease of caller %s: %w", c.name, err) })
		}
	}
}

// isOrphaned reports whether a lease belongs to a caller that has died.
func (r *Run) isOrphaned(id int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.callers {
		if c.isDead() && slices.ContainsFunc(c.allLeases(), func(l lease) bool { return l.id == id }) {
			return true
		}
	}
	return false
}
