package failover

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
)

// These tests need no etcd, so a copy of the folder can run them with its own versions of clientv3 and gRPC.

// member answers probes and confirms watches, until it hangs.
type member struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedWatchServer
	listener *bufconn.Listener
	hangs    atomic.Bool
	watched  chan<- *member
}

func (m *member) MemberList(ctx context.Context, _ *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if m.hangs.Load() {
		<-ctx.Done()
	}
	return &pb.MemberListResponse{}, ctx.Err()
}

func (m *member) Watch(stream pb.Watch_WatchServer) error {
	for {
		if _, err := stream.Recv(); err != nil {
			return err
		}
		if err := stream.Send(&pb.WatchResponse{Header: &pb.ResponseHeader{}, Created: true}); err != nil {
			return err
		}
		m.watched <- m
	}
}

// startMembers returns the config for two members. The channel reports the member of each new watch.
func startMembers(t *testing.T) (clientv3.Config, <-chan *member) {
	config := clientv3.Config{Endpoints: []string{"a", "b"}, Logger: zap.NewNop()}
	watched := make(chan *member, 10)
	members := make(map[string]*member)
	for _, name := range config.Endpoints {
		m := &member{listener: bufconn.Listen(1 << 16), watched: watched}
		members[name] = m
		server := grpc.NewServer()
		pb.RegisterClusterServer(server, m)
		pb.RegisterWatchServer(server, m)
		go func() { _ = server.Serve(m.listener) }()
		t.Cleanup(server.Stop)
	}

	dial := func(ctx context.Context, name string) (net.Conn, error) {
		return members[name].listener.DialContext(ctx)
	}
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(dial)}
	return config, watched
}

func TestWatchLeavesHungMember(t *testing.T) {
	config, watched := startMembers(t)
	client, err := clientv3.New(Protect(config, 100*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()

	client.Watch(context.Background(), "key")
	first := <-watched
	first.hangs.Store(true)
	select {
	case second := <-watched:
		require.NotSame(t, first, second)
	case <-time.After(time.Minute):
		t.Fatal("the watch stays")
	}
}

func TestNewRejectsWrongIntervals(t *testing.T) {
	config, _ := startMembers(t)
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
