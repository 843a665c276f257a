package discovery

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager/guard"
)

const (
	testPrefix = "/services/"
	testTTL    = 10 * time.Second
)

func TestSuccessorKeepsItsKey(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		cluster := guard.Config{Endpoints: etcd.Endpoints()}
		old, err := Start(cluster, testPrefix, "a", testTTL)
		require.NoError(t, err)
		time.Sleep(testTTL + time.Second)

		successor, err := Start(cluster, testPrefix, "a", testTTL)
		require.NoError(t, err)
		defer successor.Close()
		// At this time, the old instance has refreshed its registration more recently than the successor.
		time.Sleep(testTTL/5 - 500*time.Millisecond)

		require.NoError(t, old.Close())
		require.Equal(t, "a", etcd.Get(testPrefix+"a"))
	})
}

func TestSuccessorTakesItsKeyBack(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		cluster := guard.Config{Endpoints: etcd.Endpoints()}
		old, err := Start(cluster, testPrefix, "a", testTTL)
		require.NoError(t, err)
		time.Sleep(time.Second)

		successor, err := Start(cluster, testPrefix, "a", testTTL)
		require.NoError(t, err)
		defer successor.Close()
		time.Sleep(500 * time.Millisecond)

		etcd.Delete(testPrefix + "a") // The old instance notices the deletion before the successor does.
		time.Sleep(testTTL)
		require.NoError(t, old.Close())
		require.Equal(t, "a", etcd.Get(testPrefix+"a"))
	})
}

func TestRenewalClosesItsStream(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var opened, closed atomic.Int64
		count := grpc.WithChainStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			stream, err := open(ctx, desc, conn, method, o...)
			if err != nil || !strings.HasSuffix(method, "/LeaseKeepAlive") {
				return stream, err
			}
			opened.Add(1)
			return countedStream{stream, &closed}, nil
		})

		s, err := Start(guard.Config{Endpoints: etcd.Endpoints(), DialOptions: []grpc.DialOption{count}}, testPrefix, "a", testTTL)
		require.NoError(t, err)
		defer s.Close()
		time.Sleep(testTTL + time.Second)

		require.NotZero(t, opened.Load())
		require.Equal(t, opened.Load(), closed.Load())
	})
}

type countedStream struct {
	grpc.ClientStream
	closed *atomic.Int64
}

func (s countedStream) CloseSend() error {
	s.closed.Add(1)
	return s.ClientStream.CloseSend()
}
