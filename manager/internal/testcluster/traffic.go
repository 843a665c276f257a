package testcluster

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/stats"
)

// traffic is a [stats.Handler] that records the requests sent by the clients that use [Cluster.DialOptions].
type traffic struct {
	mu       sync.Mutex
	requests []any
}

func (*traffic) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*traffic) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*traffic) HandleConn(context.Context, stats.ConnStats)                       {}

func (t *traffic) HandleRPC(_ context.Context, s stats.RPCStats) {
	if out, ok := s.(*stats.OutPayload); ok {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.requests = append(t.requests, out.Payload)
	}
}

// sent returns the requests of type R that satisfy match.
func sent[R any](t *traffic, match func(R) bool) (found []R) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, request := range t.requests {
		if r, ok := request.(R); ok && match(r) {
			found = append(found, r)
		}
	}
	return found
}

// Watches returns the start revisions of the watches requested on prefix.
func (t *traffic) Watches(prefix string) (starts []int64) {
	for _, r := range sent(t, func(r *pb.WatchRequest) bool { return string(r.GetCreateRequest().GetKey()) == prefix }) {
		starts = append(starts, r.GetCreateRequest().GetStartRevision())
	}
	return starts
}

// Snapshots counts the full reads of prefix.
func (t *traffic) Snapshots(prefix string) int {
	return len(sent(t, func(r *pb.RangeRequest) bool { return string(r.Key) == prefix && len(r.RangeEnd) > 0 }))
}

// KeepAlives counts the lease keepalives.
func (t *traffic) KeepAlives() int {
	return len(sent(t, func(*pb.LeaseKeepAliveRequest) bool { return true }))
}
