package guard_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// startProxy starts etcd's gRPC proxy for a cluster, with wrap applied to its watch server. It returns the proxy's address and error log.
func startProxy(
	t *testing.T, c *testcluster.Cluster, wrap func(pb.WatchServer) pb.WatchServer,
) (address string, errorLogs *observer.ObservedLogs) {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: c.Hosts()})
	require.NoError(t, err)
	core, errorLogs := observer.New(zap.ErrorLevel)
	watches, watchesEnded := grpcproxy.NewWatchProxy(client.Ctx(), zap.New(core), client)
	keys, keysEnded := grpcproxy.NewKvProxy(client)
	server := grpc.NewServer()
	pb.RegisterWatchServer(server, wrap(watches))
	pb.RegisterKVServer(server, keys)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	serving := make(chan error, 1)
	go func() { serving <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Stop()
		require.NoError(t, <-serving)
		require.NoError(t, client.Close())
		<-watchesEnded
		<-keysEnded
	})
	return listener.Addr().String(), errorLogs
}

// etcd's gRPC proxy ignores progress requests, and up to version 3.4.18 crashes on them. A watch behind the proxy must therefore stay
// healthy without sending any.
func TestIdleWatchBehindProxyStaysHealthy(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 1)
	alpha.Put(t, checkpointKey, encode(1))
	address, errorLogs := startProxy(t, alpha, func(s pb.WatchServer) pb.WatchServer { return s })
	options := fastOptions()
	options.IdleTimeout, options.WithoutSync = time.Second, true
	m := start(t, guard.Config{Endpoints: []string{address}, Options: options})
	awaitCheckpoint(t, m, 1)
	proven := m.probes(guard.ProbeComplete)
	testutil.Eventually(t, "probes for four idle timeouts", func() bool { return m.probes(guard.ProbeComplete) > proven+20 })
	require.Zero(t, m.reattaches(guard.ReasonIdle))
	require.True(t, m.view().Healthy)
	require.Empty(t, errorLogs.All())
	alpha.Put(t, checkpointKey, encode(2))
	awaitCheckpoint(t, m, 2)
}

// rejectFirstWatch is a watch server that rejects the first watch as etcd does when the auth token has expired. It sends one response with
// both Created and Canceled set, and leaves the stream open.
type rejectFirstWatch struct {
	pb.WatchServer
	refused atomic.Bool
}

func (r *rejectFirstWatch) Watch(s pb.Watch_WatchServer) error {
	if r.refused.Swap(true) {
		return r.WatchServer.Watch(s)
	}
	if _, err := s.Recv(); err != nil {
		return err
	}
	refusal := &pb.WatchResponse{
		Header: &pb.ResponseHeader{}, WatchId: -1, Created: true, Canceled: true,
		CancelReason: "etcdserver: invalid auth token",
	}
	if err := s.Send(refusal); err != nil {
		return err
	}
	<-s.Context().Done()
	return s.Context().Err()
}

func TestRejectedWatchIsRetried(t *testing.T) {
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 1)
	alpha.Put(t, checkpointKey, encode(1))
	address, _ := startProxy(t, alpha, func(s pb.WatchServer) pb.WatchServer { return &rejectFirstWatch{WatchServer: s} })
	options := fastOptions()
	options.WithoutSync = true
	m := start(t, guard.Config{Endpoints: []string{address}, Options: options})
	awaitCheckpoint(t, m, 1)
	testutil.Eventually(t, "both watches", func() bool { return m.view().Healthy })
	require.Equal(t, uint64(1), m.reattaches(guard.ReasonNotAttached))
}
