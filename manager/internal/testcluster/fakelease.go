package testcluster

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// The fake's leases never expire; they last until revoked.

// Leases counts the leases granted and not revoked.
func (f *Fake) Leases() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.leases)
}

// Key returns the value of a key, and whether it exists.
func (f *Fake) Key(key string) (string, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	kv, ok := f.keys[key]
	if !ok {
		return "", false
	}
	return string(kv.Value), true
}

// LeaseGrant is part of etcd's lease service.
func (m *FakeMember) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if err := m.maybeHang(ctx); err != nil {
		return nil, err
	}
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leases[r.ID] {
		return nil, rpctypes.ErrGRPCLeaseExist
	}
	c.leases[r.ID] = true
	return &pb.LeaseGrantResponse{Header: m.header(), ID: r.ID, TTL: r.TTL}, nil
}

// LeaseRevoke is part of etcd's lease service.
func (m *FakeMember) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if err := m.maybeHang(ctx); err != nil {
		return nil, err
	}
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.leases[r.ID] {
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	delete(c.leases, r.ID)
	for key, kv := range c.keys {
		if kv.Lease == r.ID {
			c.remove(key)
		}
	}
	return &pb.LeaseRevokeResponse{Header: m.header()}, nil
}

// LeaseKeepAlive is part of etcd's lease service.
func (m *FakeMember) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	for {
		r, err := stream.Recv()
		if err != nil {
			return nil
		}
		if err := m.maybeHang(stream.Context()); err != nil {
			return err
		}
		answer := &pb.LeaseKeepAliveResponse{Header: m.header(), ID: r.ID}
		m.cluster.mu.Lock()
		if m.cluster.leases[r.ID] {
			answer.TTL = 45
		}
		m.cluster.mu.Unlock()
		if err := stream.Send(answer); err != nil {
			return err
		}
	}
}

// Txn supports what a registration needs: comparisons of revisions, puts and deletes.
func (m *FakeMember) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := m.maybeHang(ctx); err != nil {
		return nil, err
	}
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	succeeded := true
	for _, compare := range r.Compare {
		kv := c.keys[string(compare.Key)]
		succeeded = succeeded && kv.GetModRevision() == compare.GetModRevision()
	}
	ops := r.Failure
	if succeeded {
		ops = r.Success
	}
	for _, op := range ops {
		if del := op.GetRequestDeleteRange(); del != nil {
			c.remove(string(del.Key))
			continue
		}
		put := op.GetRequestPut()
		if !c.leases[put.Lease] {
			return nil, rpctypes.ErrGRPCLeaseNotFound
		}
		c.set(&mvccpb.KeyValue{Key: put.Key, Value: put.Value, Lease: put.Lease})
	}
	return &pb.TxnResponse{Header: m.header(), Succeeded: succeeded}, nil
}
