package cluster

import (
	"context"
	"slices"
	"sort"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// savedLocks deletes a preloaded key that originally had a lease (see [LeasedKeys]) when it would keep a manager from taking a lock. Such a
// key may be a registration that the manager needs to see, or a lock whose owner will never release it. Only the manager's requests reveal
// which, so the key is deleted just before a request that contends for it.
type savedLocks struct {
	cluster *Cluster

	mu        sync.Mutex
	contender delivery.Contender
	// deleted maps each deleted key to 1 + the number of restores before its deletion, because a later restore may bring the key back.
	deleted map[string]int
}

// savedLocksInterceptor returns the interceptor for the cluster's members; nil if no key had a lease.
func (c *Cluster) savedLocksInterceptor() grpc.UnaryServerInterceptor {
	if len(c.ledger.workload.leased) == 0 {
		return nil
	}
	s := &savedLocks{cluster: c, deleted: map[string]int{}}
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
	for _, r := range s.contender.Contended(request) {
		for _, key := range keysInRange(s.cluster.ledger.workload.leased, r) {
			if s.deleted[key] <= restores {
				keys = append(keys, key)
			}
		}
	}
	return keys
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
		if c.Do(ctx, func(ctx context.Context, d engine.Direct) (err error) {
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

// keysInRange returns the part of sorted keys that is in a range.
func keysInRange(sorted []string, r delivery.Range) []string {
	from, _ := slices.BinarySearch(sorted, r.Key)
	sorted = sorted[from:]
	return sorted[:sort.Search(len(sorted), func(i int) bool { return !r.Has(sorted[i]) })]
}
