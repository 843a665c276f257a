package failover

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
)

// The tests in this folder use a fake etcd. A user who copies the folder can therefore run them with other versions of clientv3 and gRPC.

const (
	compactedRevision = 40
	currentRevision   = 90
)

// cluster is a fake etcd cluster with two members. A member answers probes until its hangs flag is set, and cancels each watch that starts
// before the revision in compaction.
type cluster struct {
	config       clientv3.Config
	compaction   atomic.Int64
	tokenExpired atomic.Bool
	// watches receives each watch that a member accepts. progress receives a member that has just answered a progress request, but only if
	// the test is waiting on that channel.
	watches  chan acceptedWatch
	progress chan *member
}

type acceptedWatch struct {
	member *member
	start  int64
}

type member struct {
	pb.UnimplementedAuthServer
	pb.UnimplementedClusterServer
	pb.UnimplementedKVServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedWatchServer
	cluster  *cluster
	listener *bufconn.Listener
	hangs    atomic.Bool
}

func (m *member) MemberList(ctx context.Context, _ *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if m.hangs.Load() {
		<-ctx.Done()
	}
	return &pb.MemberListResponse{}, ctx.Err()
}

func (*member) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{Version: "3.5.21"}, nil
}

// Range rejects an expired auth token until the client has logged in again. As in etcd 3.5.21, MemberList, which the client uses as its
// probe, still succeeds with the expired token.
func (m *member) Range(_ context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	switch {
	case m.cluster.tokenExpired.Load():
		return nil, rpctypes.ErrGRPCInvalidAuthToken
	case request.Revision < m.cluster.compaction.Load():
		return nil, rpctypes.ErrGRPCCompacted
	}
	return &pb.RangeResponse{}, nil
}

func (m *member) Authenticate(context.Context, *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	m.cluster.tokenExpired.Store(false)
	return &pb.AuthenticateResponse{Token: "simple.1"}, nil
}

// Watch serves a watch stream. It ignores the errors of Send, because the next Recv on a broken stream fails too.
func (m *member) Watch(stream pb.Watch_WatchServer) error {
	header := headerAt(currentRevision)
	for id := int64(0); ; id++ {
		request, err := stream.Recv()
		if err != nil {
			return err
		}

		create := request.GetCreateRequest()
		compaction := m.cluster.compaction.Load()
		switch {
		case request.GetProgressRequest() != nil:
			_ = stream.Send(&pb.WatchResponse{Header: header, WatchId: allWatches})
			select {
			case m.cluster.progress <- m:
			default:
			}
		case create == nil:
		case len(create.RangeEnd) > 0:
			_ = stream.Send(&pb.WatchResponse{Header: header, WatchId: allWatches, Created: true, Canceled: true})
		case create.StartRevision < compaction:
			_ = stream.Send(&pb.WatchResponse{Header: header, WatchId: id, Created: true})
			_ = stream.Send(&pb.WatchResponse{Header: headerAt(0), WatchId: id, Canceled: true, CompactRevision: compaction})
		default:
			_ = stream.Send(&pb.WatchResponse{Header: header, WatchId: id, Created: true})
			m.cluster.watches <- acceptedWatch{m, create.StartRevision}
		}
	}
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{watches: make(chan acceptedWatch, 1000), progress: make(chan *member)}
	c.config = clientv3.Config{Endpoints: []string{"a", "b"}, Username: "user", Password: "password", Logger: zap.NewNop()}
	members := make(map[string]*member)
	for _, name := range c.config.Endpoints {
		m := &member{cluster: c, listener: bufconn.Listen(1 << 16)}
		members[name] = m
		server := grpc.NewServer()
		pb.RegisterAuthServer(server, m)
		pb.RegisterClusterServer(server, m)
		pb.RegisterKVServer(server, m)
		pb.RegisterMaintenanceServer(server, m)
		pb.RegisterWatchServer(server, m)
		go func() { _ = server.Serve(m.listener) }()
		t.Cleanup(server.Stop)
	}

	dial := func(ctx context.Context, name string) (net.Conn, error) {
		return members[name].listener.DialContext(ctx)
	}
	c.config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(dial)}
	return c
}

func (c *cluster) connect(t *testing.T) *clientv3.Client {
	client, err := clientv3.New(Protect(c.config, 100*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func await[T any](t *testing.T, values <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-values:
	case <-time.After(time.Minute):
		t.Fatal("nothing has arrived for a minute")
	}
	return value
}

func TestWatchLeavesHungMember(t *testing.T) {
	c := startCluster(t)
	c.connect(t).Watch(context.Background(), "key")
	first := await(t, c.watches).member
	first.hangs.Store(true)
	require.NotSame(t, first, await(t, c.watches).member)
}

// When idle watches move to another member, each gets a bookmark: a made-up progress notification that lets the watch resume after the
// compaction. The test checks two things that package failover assumes about clientv3: how clientv3 applies such a notification, and that
// clientv3 logs in before it opens each stream.
func TestIdleWatchesResumeAfterBookmarks(t *testing.T) {
	c := startCluster(t)
	client := c.connect(t)
	var watches []clientv3.WatchChan
	for range 100 {
		watches = append(watches, client.Watch(context.Background(), "key", clientv3.WithRev(5)))
		await(t, c.watches)
	}
	// Skip the first progress response, because its request may have been sent before the last watch was created.
	await(t, c.progress)
	first := await(t, c.progress)

	c.compaction.Store(compactedRevision)
	c.tokenExpired.Store(true)
	first.hangs.Store(true)
	for range watches {
		require.EqualValues(t, currentRevision, await(t, c.watches).start)
	}
	for _, watch := range watches {
		bookmark := await(t, watch)
		require.True(t, bookmark.IsProgressNotify())
		require.EqualValues(t, currentRevision-1, bookmark.Header.Revision)
	}
}

func TestNewRejectsWrongIntervals(t *testing.T) {
	config := startCluster(t).config
	for want, intervals := range map[string][]time.Duration{
		"got the interval 5ns, want one from 100ms to 1h0m0s": {5},
		"got the interval -1s":                                {-time.Second},
		"got the interval 2h0m0s":                             {2 * time.Hour},
		"got 2 intervals":                                     {time.Second, time.Second},
	} {
		_, err := clientv3.New(Protect(config, intervals...))
		require.ErrorContains(t, err, want)
	}

	client, err := clientv3.New(Protect(config, 0))
	require.NoError(t, err)
	require.NoError(t, client.Close())
}

func TestOnlyReadsCanMove(t *testing.T) {
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{}}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{}}}
	nest := func(op *pb.RequestOp) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Failure: []*pb.RequestOp{op}}}}
	}

	require.True(t, isRead(&pb.TxnRequest{Success: []*pb.RequestOp{get, nest(get)}}))
	require.False(t, isRead(&pb.TxnRequest{Success: []*pb.RequestOp{get, put}}))
	require.False(t, isRead(&pb.TxnRequest{Success: []*pb.RequestOp{get, nest(put)}}))
	require.False(t, isRead(&pb.LeaseGrantRequest{}))
}
