package cluster

import (
	"context"
	"slices"
	"sort"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/told"
)

// savedLocks deletes the workload's [Leased] keys when they are in a client's way. Such a key may be a registration that the client needs,
// or a lock whose owner will never release it. Only the client's requests show which.
type savedLocks struct {
	cluster *Cluster

	mu      sync.Mutex
	own     map[string]bool // the keys that clients have put under leases
	deleted map[string]int  // by key, 1 + the number of restores before its deletion; a restore may bring it back
}

// savedLocksInterceptor returns the interceptor for the cluster's members; nil if no key had a lease.
func (c *Cluster) savedLocksInterceptor() grpc.UnaryServerInterceptor {
	if len(c.ledger.workload.leased) == 0 {
		return nil
	}
	s := &savedLocks{cluster: c, own: map[string]bool{}, deleted: map[string]int{}}
	return func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if keys := s.blocking(request); len(keys) > 0 {
			s.delete(ctx, keys)
		}
		return handle(ctx, request)
	}
}

// blocking returns the saved keys that would block a request.
func (s *savedLocks) blocking(request any) (keys []string) {
	restores := s.cluster.ledger.Restores()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.contended(request) {
		for _, key := range within(s.cluster.ledger.workload.leased, r) {
			if s.deleted[key] <= restores {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// contended returns the ranges in which a request creates a key if it is absent, or queues behind older keys. The caller holds s.mu.
func (s *savedLocks) contended(request any) (ranges []told.Range) {
	switch r := request.(type) {
	case *v3lockpb.LockRequest:
		return []told.Range{queueOf(r.GetName())}
	case *v3electionpb.CampaignRequest:
		return []told.Range{queueOf(r.GetName())}
	case *pb.PutRequest:
		if r.GetLease() != 0 {
			s.own[string(r.GetKey())] = true
		}
	case *pb.RangeRequest:
		// A contender looks for the owner or its predecessor. An observer may do the same, but has no key in the queue.
		if r.GetMaxCreateRevision() == 0 && (r.GetSortTarget() != pb.RangeRequest_CREATE || r.GetLimit() != 1) {
			return nil
		}
		queue := told.Range{Key: string(r.GetKey()), End: string(r.GetRangeEnd())}
		for key := range s.own {
			if queue.Has(key) {
				return []told.Range{queue}
			}
		}
	case *pb.TxnRequest:
		for _, c := range r.GetCompare() {
			compared := told.Range{Key: string(c.GetKey()), End: string(c.GetRangeEnd())}
			if puts(ifAbsent(r, c), compared) {
				ranges = append(ranges, compared)
			}
		}
		for _, op := range slices.Concat(r.GetSuccess(), r.GetFailure()) {
			for _, inner := range []any{op.GetRequestPut(), op.GetRequestRange(), op.GetRequestTxn()} {
				ranges = append(ranges, s.contended(inner)...)
			}
		}
	}
	return ranges
}

// queueOf returns the range in which the Lock and Election services queue the contenders for a name.
func queueOf(name []byte) told.Range {
	prefix := string(name) + "/"
	return told.Range{Key: prefix, End: clientv3.GetPrefixRangeEnd(prefix)}
}

// ifAbsent returns the branch of a transaction that a comparison selects only if its key is absent; nil if it tests something else.
func ifAbsent(txn *pb.TxnRequest, c *pb.Compare) []*pb.RequestOp {
	if c.GetTarget() == pb.Compare_VALUE || c.GetTarget() == pb.Compare_LEASE {
		return nil
	}
	switch n, result := c.GetVersion()+c.GetCreateRevision()+c.GetModRevision(), c.GetResult(); { // at most one is set
	case n == 0 && result == pb.Compare_EQUAL, n == 1 && result == pb.Compare_LESS:
		return txn.GetSuccess()
	case n == 0 && (result == pb.Compare_NOT_EQUAL || result == pb.Compare_GREATER):
		return txn.GetFailure()
	}
	return nil
}

// puts reports whether operations may put a key in a range.
func puts(ops []*pb.RequestOp, r told.Range) bool {
	return slices.ContainsFunc(ops, func(op *pb.RequestOp) bool {
		if txn := op.GetRequestTxn(); txn != nil {
			return puts(txn.GetSuccess(), r) || puts(txn.GetFailure(), r)
		}
		return op.GetRequestPut() != nil && r.Has(string(op.GetRequestPut().GetKey()))
	})
}

// delete deletes saved keys, unless a client has taken them over with a lease or another value. If the cluster cannot commit that, the
// client's request fails too, and its next attempt repeats the deletion.
func (s *savedLocks) delete(ctx context.Context, keys []string) {
	c := s.cluster
	ctx, cancel := context.WithTimeout(ctx, c.run.Bounds().LostLeader())
	defer cancel()
	for _, key := range keys {
		restores := c.ledger.Restores()
		var resp *clientv3.TxnResponse
		if c.Ask(ctx, func(ctx context.Context, d engine.Direct) (err error) {
			resp, err = d.Txn(ctx).If(
				clientv3.Compare(clientv3.LeaseValue(key), "=", 0), clientv3.Compare(clientv3.Value(key), "=", c.ledger.workload.Keys[key]),
			).Then(clientv3.OpDelete(key)).Commit()
			return err
		}) != nil {
			return
		}
		if resp.Succeeded {
			c.run.Note("%s: deleted the saved key %.100q, which had a lease and is in the client's way", c.name, key)
		}
		s.mu.Lock()
		s.deleted[key] = 1 + restores
		s.mu.Unlock()
	}
}

// within returns the part of sorted keys that is in a range.
func within(sorted []string, r told.Range) []string {
	from, _ := slices.BinarySearch(sorted, r.Key)
	sorted = sorted[from:]
	return sorted[:sort.Search(len(sorted), func(i int) bool { return !r.Has(sorted[i]) })]
}
