package wire

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// newCaller returns the client of a manager that has started.
func newCaller() caller {
	w := &Wire{Manager: 1, Cluster: "alpha", Recorder: recorder.New(bound.Production()), Named: func(uint64) string { return "m1" }}
	w.Recorder.ManagerStarted()
	return caller{Wire: w}
}

func (c caller) history() []delivery.Request { return c.Recorder.Copy().DeliveryLog("alpha").Requests }

func (c caller) rows() (rows []string) {
	for _, r := range c.history() {
		rows = append(rows, fmt.Sprintf("%s %s: %s ×%d, failed %v", r.Method, r.Key, r.Result, r.Count, r.Failed))
	}
	return rows
}

func TestEntryHasKeysAndLeaseButNoValue(t *testing.T) {
	value := []byte("hunter2")
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("/b"), Value: value, Lease: 7}}}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("/c/"), RangeEnd: []byte("/c0")}}}
	compare := &pb.Compare{Key: []byte("/a"), TargetUnion: &pb.Compare_Value{Value: value}}
	queue, lease := []delivery.Range{{Key: "/e"}, {Key: "/e/", End: "/e0"}}, []int64{7}
	for method, test := range map[string]struct {
		message any
		want    delivery.Request
	}{
		pb.KV_Txn_FullMethodName: {
			&pb.TxnRequest{Compare: []*pb.Compare{compare}, Success: []*pb.RequestOp{put}, Failure: []*pb.RequestOp{read}},
			delivery.Request{
				Method: "CompareAndPut", Key: "/b", Leases: lease, Writes: true,
				Keys: []delivery.Range{{Key: "/a"}, {Key: "/b"}, {Key: "/c/", End: "/c0"}},
			},
		},
		v3electionpb.Election_Campaign_FullMethodName: {
			&v3electionpb.CampaignRequest{Name: []byte("/e"), Lease: 7, Value: value},
			delivery.Request{Method: "Campaign", Key: "/e", Keys: queue, Leases: lease, Writes: true, Blocks: true},
		},
		v3electionpb.Election_Proclaim_FullMethodName: {
			&v3electionpb.ProclaimRequest{Leader: &v3electionpb.LeaderKey{Name: []byte("/e"), Lease: 7}, Value: value},
			delivery.Request{Method: "Proclaim", Key: "/e", Keys: queue, Leases: lease, Writes: true},
		},
		v3electionpb.Election_Observe_FullMethodName: {
			&v3electionpb.LeaderRequest{Name: []byte("/e")}, delivery.Request{Method: "Observe", Key: "/e", Keys: queue, Blocks: true},
		},
		pb.Lease_LeaseRevoke_FullMethodName: {
			&pb.LeaseRevokeRequest{ID: 7}, delivery.Request{Method: "LeaseRevoke", Key: "7", Leases: lease},
		},
		pb.Auth_Authenticate_FullMethodName: {
			&pb.AuthenticateRequest{Name: "root", Password: "hunter2"}, delivery.Request{Method: "Authenticate"},
		},
	} {
		require.Equal(t, test.want, newEntry(method, test.message, ""), method)
	}
}

func TestErrorsHaveShortResults(t *testing.T) {
	for want, err := range map[string]error{
		"request timed out":                    rpctypes.ErrGRPCTimeout,
		"required revision has been compacted": rpctypes.ErrGRPCCompacted,
		"no response until its deadline":       status.FromContextError(context.DeadlineExceeded).Err(),
		"connection failed":                    status.Error(codes.Unavailable, "error reading from server: EOF"),
		"invalid argument":                     status.Error(codes.InvalidArgument, `invalid value "hunter2"`),
		"leader changed":                       jsonError([]byte(`{"error": {"grpc_code": 14, "message": "etcdserver: leader changed"}}`)),
		"no leader":                            jsonError([]byte(`{"error": "etcdserver: no leader", "message": "etcdserver: no leader"}`)),
	} {
		c := newCaller()
		c.fail(c.beginUnary(t.Context(), pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte("/a")}), "m1", err)
		require.Equal(t, []string{"Range /a: " + want + " ×1, failed true"}, c.rows())
	}
}

func TestIntendedCancellationIsNoFailure(t *testing.T) {
	c, canceled := newCaller(), status.FromContextError(context.Canceled).Err()
	c.fail(c.beginUnary(t.Context(), v3lockpb.Lock_Lock_FullMethodName, &v3lockpb.LockRequest{Name: []byte("/l")}), "m1", canceled)
	read := c.beginUnary(t.Context(), pb.KV_Range_FullMethodName, &pb.RangeRequest{})
	c.Recorder.ManagerClosing()
	c.fail(read, "m1", canceled)
	require.Equal(t, []string{"Lock /l: no response until it was canceled ×1, failed false"}, c.rows())
}

func TestClientOfATestHasNoHistory(t *testing.T) {
	c := caller{Wire: &Wire{Cluster: "alpha", Recorder: recorder.New(bound.Production())}}
	require.Nil(t, c.beginUnary(t.Context(), pb.KV_Range_FullMethodName, &pb.RangeRequest{}))
	require.Nil(t, c.newStreamHistory(t.Context(), pb.Watch_Watch_FullMethodName))
}

func TestResponseToAProgramCountsOnceItArrives(t *testing.T) {
	c := newCaller()
	c.conn = &conn{Conn: &net.TCPConn{}, member: "m1"}
	read := &pb.RangeRequest{Key: []byte("/a")}
	c.answer(c.beginUnary(t.Context(), pb.KV_Range_FullMethodName, read), "m1", read, &pb.RangeResponse{})
	require.Equal(t, []string{"Range /a: answered, but the response did not arrive ×1, failed true"}, c.rows())

	c.conn.pendingLogs[0].log()
	require.Equal(t, []string{"Range /a: ok ×1, failed false"}, c.rows())
}

func TestRenewalsAreMatchedWithTheirResponses(t *testing.T) {
	c := newCaller()
	h := c.newStreamHistory(t.Context(), pb.Lease_LeaseKeepAlive_FullMethodName)
	h.onOpen(nil)
	for _, id := range []int64{1, 1, 1, 2} {
		h.onSend(&pb.LeaseKeepAliveRequest{ID: id})
	}
	h.onRecv(&pb.LeaseKeepAliveResponse{ID: 2})
	h.onRecv(&pb.LeaseKeepAliveResponse{ID: 1, TTL: 10})
	h.onEnd("", status.Error(codes.Unavailable, "EOF"))

	require.Equal(t, []string{
		"LeaseKeepAlive 1: ok ×1, failed false",
		"LeaseKeepAlive 1: connection failed ×2, failed true",
		"LeaseKeepAlive 2: requested lease not found ×1, failed true",
		"LeaseKeepAlive stream breaks 1: connection failed ×1, failed true",
	}, c.rows())
	require.Equal(t, []int64{1}, c.history()[3].Leases)
}

func TestWatchesAreRecordedUntilTheyEnd(t *testing.T) {
	c := newCaller()
	h := c.newStreamHistory(t.Context(), pb.Watch_Watch_FullMethodName)
	h.onOpen(nil)
	for id, create := range []*pb.WatchCreateRequest{{Key: []byte("/a"), StartRevision: 4}, {Key: []byte("/b")}} {
		h.onSend(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		h.onRecv(&pb.WatchResponse{WatchId: int64(id), Created: true})
	}
	for range 3 {
		h.onSend(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
	}
	h.onRecv(&pb.WatchResponse{WatchId: 0, Header: &pb.ResponseHeader{Revision: 8}}) // an event
	h.onRecv(&pb.WatchResponse{WatchId: -1, Header: &pb.ResponseHeader{Revision: 9}})
	h.onRecv(&pb.WatchResponse{WatchId: 0, Canceled: true, CompactRevision: 5})
	h.onSend(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: 1}}})
	h.onEnd("", status.Error(codes.Unavailable, "EOF"))

	require.Equal(t, []string{
		"Watch /a: from revision 4 ×1, failed false",
		"Watch /b: ok ×1, failed false",
		"RequestProgress : revision 9 ×3, failed false",
		"Watch ends /a: required revision has been compacted ×1, failed true",
		"Watch ends /b: closed ×1, failed false",
	}, c.rows())
	require.Equal(t, []delivery.Range{{Key: "/a"}, {Key: "/b"}}, c.history()[2].Keys)
}

func TestSilentStreamTakesBoundedMemory(t *testing.T) {
	const sent = 20000
	c := newCaller()
	h := c.newStreamHistory(t.Context(), pb.Lease_LeaseKeepAlive_FullMethodName)
	for range sent {
		h.onSend(&pb.LeaseKeepAliveRequest{ID: 1})
	}
	require.Less(t, len(h.waiting), sent/2)
	require.Positive(t, c.Recorder.Copy().DeliveryLog("alpha").RequestsFullAt)
}
