package direct

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
)

type kv struct{ Router }

func (k kv) Put(ctx context.Context, key, value string, o ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	return call(ctx, k.Router, func(d harness.Direct) (*clientv3.PutResponse, error) { return d.Put(ctx, key, value, o...) })
}

func (k kv) Get(ctx context.Context, key string, o ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return call(ctx, k.Router, func(d harness.Direct) (*clientv3.GetResponse, error) { return d.Get(ctx, key, o...) })
}

func (k kv) GetStream(ctx context.Context, key string, o ...clientv3.OpOption) (clientv3.GetStreamChan, error) {
	return call(ctx, k.Router, func(d harness.Direct) (clientv3.GetStreamChan, error) { return d.GetStream(ctx, key, o...) })
}

func (k kv) Delete(ctx context.Context, key string, o ...clientv3.OpOption) (*clientv3.DeleteResponse, error) {
	return call(ctx, k.Router, func(d harness.Direct) (*clientv3.DeleteResponse, error) { return d.Delete(ctx, key, o...) })
}

func (k kv) Compact(ctx context.Context, revision int64, o ...clientv3.CompactOption) (*clientv3.CompactResponse, error) {
	return call(ctx, k.Router, func(d harness.Direct) (*clientv3.CompactResponse, error) { return d.Compact(ctx, revision, o...) })
}

func (k kv) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	return call(ctx, k.Router, func(d harness.Direct) (clientv3.OpResponse, error) { return d.Do(ctx, op) })
}

func (k kv) Txn(ctx context.Context) clientv3.Txn { return &txn{kv: k, ctx: ctx} }

type txn struct {
	kv               kv
	ctx              context.Context
	compares         []clientv3.Cmp
	success, failure []clientv3.Op
}

func (t *txn) If(compares ...clientv3.Cmp) clientv3.Txn {
	t.compares = append(t.compares, compares...)
	return t
}

func (t *txn) Then(success ...clientv3.Op) clientv3.Txn {
	t.success = append(t.success, success...)
	return t
}

func (t *txn) Else(failure ...clientv3.Op) clientv3.Txn {
	t.failure = append(t.failure, failure...)
	return t
}

func (t *txn) Commit() (*clientv3.TxnResponse, error) {
	response, err := t.kv.Do(t.ctx, clientv3.OpTxn(t.compares, t.success, t.failure))
	return response.Txn(), err
}

type leases struct{ Router }

func (l leases) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest, _ ...grpc.CallOption) (*pb.LeaseGrantResponse, error) {
	return call(ctx, l.Router, func(d harness.Direct) (*pb.LeaseGrantResponse, error) { return d.Leases.LeaseGrant(ctx, r) })
}

func (l leases) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest, _ ...grpc.CallOption) (*pb.LeaseRevokeResponse, error) {
	return call(ctx, l.Router, func(d harness.Direct) (*pb.LeaseRevokeResponse, error) { return d.Leases.LeaseRevoke(ctx, r) })
}

func (l leases) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest, _ ...grpc.CallOption,
) (*pb.LeaseTimeToLiveResponse, error) {
	return call(ctx, l.Router, func(d harness.Direct) (*pb.LeaseTimeToLiveResponse, error) { return d.Leases.LeaseTimeToLive(ctx, r) })
}

func (l leases) LeaseLeases(ctx context.Context, r *pb.LeaseLeasesRequest, _ ...grpc.CallOption) (*pb.LeaseLeasesResponse, error) {
	return call(ctx, l.Router, func(d harness.Direct) (*pb.LeaseLeasesResponse, error) { return d.Leases.LeaseLeases(ctx, r) })
}

// LeaseKeepAlive opens a stream that is cancelled when the leader changes. clientv3 then opens another, on a member that works.
func (l leases) LeaseKeepAlive(ctx context.Context, _ ...grpc.CallOption) (pb.Lease_LeaseKeepAliveClient, error) {
	return call(ctx, l.Router, func(d harness.Direct) (pb.Lease_LeaseKeepAliveClient, error) {
		return d.Leases.LeaseKeepAlive(l.term(ctx))
	})
}
