package testcluster

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"
)

func (m *FakeMember) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if forbidden := m.cluster.Forbidden.Load(); forbidden != nil && hasPrefix([]byte(*forbidden), string(r.Key)) {
		return nil, rpctypes.ErrGRPCPermissionDenied
	}

	isSnapshot := len(r.RangeEnd) > 0
	slow := m.SlowProbes
	switch {
	case isSnapshot:
		m.Snapshots.Add(1)
		slow = m.Slow
	case !r.Serializable:
		m.Probes.Add(1)
	}
	if isSnapshot && m.cluster.CompactsOnRead.Load() {
		defer func() {
			m.cluster.Put("/elsewhere", "x")
			m.cluster.Compact()
		}()
	}
	if err := m.maybeHang(ctx); err != nil {
		return nil, err
	}
	if !r.Serializable && m.stalledAt.Load() > 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	m.cluster.mu.Lock()
	var resp *pb.RangeResponse
	var err error
	switch revision := m.cluster.revision.Load(); {
	case r.Revision > revision:
		err = rpctypes.ErrGRPCFutureRev
	case r.Revision > 0 && r.Revision < m.cluster.compacted.Load():
		err = rpctypes.ErrGRPCCompacted
	default:
		resp = m.read(r)
	}
	m.cluster.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if err := delay(ctx, slow); err != nil {
		return nil, err
	}
	return resp, nil
}

// read reads what the cluster holds. The caller holds the cluster's lock.
func (m *FakeMember) read(r *pb.RangeRequest) *pb.RangeResponse {
	resp := &pb.RangeResponse{Header: m.header()}
	keys := m.cluster.keys
	if r.Revision > 0 {
		keys = m.cluster.keysAt(r.Revision)
	}
	for key, kv := range keys {
		if !inRange(r, key) {
			continue
		}
		resp.Count++
		found := proto.Clone(kv).(*mvccpb.KeyValue)
		if r.KeysOnly {
			found.Value = nil
		}
		resp.Kvs = append(resp.Kvs, found)
	}
	slices.SortFunc(resp.Kvs, func(a, b *mvccpb.KeyValue) int { return slices.Compare(a.Key, b.Key) })
	if r.Limit > 0 && int64(len(resp.Kvs)) > r.Limit {
		resp.Kvs = resp.Kvs[:r.Limit]
		resp.More = true
	}
	return resp
}

// keysAt returns the keys as they were at a revision. The caller holds the lock.
func (f *Fake) keysAt(revision int64) map[string]*mvccpb.KeyValue {
	keys := make(map[string]*mvccpb.KeyValue)
	for _, event := range f.history {
		switch key := string(event.Kv.Key); {
		case event.Kv.ModRevision > revision:
		case event.Type == mvccpb.Event_DELETE:
			delete(keys, key)
		default:
			keys[key] = event.Kv
		}
	}
	return keys
}

func inRange(r *pb.RangeRequest, key string) bool {
	switch end := string(r.RangeEnd); end {
	case "":
		return key == string(r.Key)
	case "\x00":
		return key >= string(r.Key)
	default:
		return key >= string(r.Key) && key < end
	}
}
