package delivery

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

func createIfAbsent(key string, lease int64) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte(key), Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Lease: lease}}}},
	}
}

func TestLockAttemptsAreRecognised(t *testing.T) {
	queue := Range{"/job/", "/job0"}
	oldest := &pb.RangeRequest{Key: []byte(queue.Key), RangeEnd: []byte(queue.End), SortTarget: pb.RangeRequest_CREATE, Limit: 1}
	for name, test := range map[string]struct {
		requests []any
		want     []Range
	}{
		"two attempts to create the same leased key are one lock": {
			[]any{createIfAbsent("/job", 1), createIfAbsent("/job", 2)}, []Range{{Key: "/job"}},
		},
		"creating a key without a lease is not a lock":     {[]any{createIfAbsent("/job", 0)}, nil},
		"an unconditional put under a lease is not a lock": {[]any{&pb.PutRequest{Key: []byte("/job"), Lease: 1}}, nil},
		"creating keys under a prefix and reading the oldest is one lock on the prefix": {
			[]any{createIfAbsent("/job/1", 1), oldest, createIfAbsent("/job/2", 2)}, []Range{queue},
		},
		"only reading the oldest key of a prefix is not a lock": {[]any{oldest}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			l := New()
			for _, request := range test.requests {
				l.recordLockAttempts(request)
			}
			require.Equal(t, test.want, l.Locks)
		})
	}
	for _, request := range []any{&v3lockpb.LockRequest{Name: []byte("/job")}, &v3electionpb.CampaignRequest{Name: []byte("/job")}} {
		l := New()
		l.RecordLockRequest(request)
		require.Equal(t, []Range{queue}, l.Locks)
		require.False(t, Contains(l.Locks, "/job2/1"))
	}
}
