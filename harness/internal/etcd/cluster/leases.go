package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// leaseTable has the leases that a cluster has granted to its clients, and notes which of them were revoked. etcd does not report why a
// lease has vanished, so a lease counts as expired if nothing else can have removed it.
type leaseTable struct {
	mu sync.Mutex
	// firstExpiry is, for each lease, the time of its grant plus its TTL.
	firstExpiry map[int64]time.Time
	// removals counts, for each lease, the revocations and restores that may have removed it.
	removals map[int64]int
}

// intercept notes the grants and the revocations that reach a member.
func (t *leaseTable) intercept(ctx context.Context, message any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if revocation, ok := message.(*pb.LeaseRevokeRequest); ok {
		return t.revoke(revocation.GetID(), func() (any, error) { return handle(ctx, message) })
	}
	response, err := handle(ctx, message)
	if grant, ok := response.(*pb.LeaseGrantResponse); ok && err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.firstExpiry[grant.GetID()] = time.Now().Add(time.Duration(grant.GetTTL()) * time.Second)
		delete(t.removals, grant.GetID()) // a client may reuse the ID of a lease that it has lost
	}
	return response, err
}

// revoke calls send, which revokes a lease. The revocation counts from before the call, because the lease vanishes before send returns. It
// also counts if send fails, because etcd may execute the request anyway, unless etcd has answered that the lease was already gone.
func (t *leaseTable) revoke(id int64, send func() (any, error)) (any, error) {
	t.addRemovals(id, 1)
	response, err := send()
	if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
		t.addRemovals(id, -1)
	}
	return response, err
}

func (t *leaseTable) addRemovals(id int64, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removals[id] += n
}

// restore notes that the leases which are not in a backup are lost.
func (t *leaseTable) restore(b *backup) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id := range t.firstExpiry {
		if !b.leases[id] {
			t.removals[id]++
		}
	}
}

// Revoke revokes a lease with a direct client. The harness must revoke a manager's lease in this way, because a direct client bypasses the
// members' interceptors, and the lease would otherwise count as expired.
func Revoke(ctx context.Context, c *Cluster, d engine.Direct, id clientv3.LeaseID) error {
	return errOnly(c.leases.revoke(int64(id), func() (any, error) { return d.Revoke(ctx, id) }))
}

// HasExpired reports whether a lease that a member does not list has expired. It is false for a lease whose grant the members' interceptors
// have not seen. It is also false for a lease that is younger than its TTL, because the member may not have applied the grant yet.
func HasExpired(c *Cluster, id int64) bool {
	c.leases.mu.Lock()
	defer c.leases.mu.Unlock()
	firstExpiry, wasGranted := c.leases.firstExpiry[id]
	return wasGranted && time.Now().After(firstExpiry) && c.leases.removals[id] == 0
}
