package guard_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/metadata"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestReconnectIsFastAfterLongOutage(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Members[0].Refuse.Store(true)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(longTime())
		before := alpha.Members[0].Refusals.Load()
		time.Sleep(10 * time.Minute)
		require.InDelta(t, 600/1.5, alpha.Members[0].Refusals.Load()-before, 40, "gRPC tries every 1.5 s, 10 % more or less")
		alpha.Members[0].Refuse.Store(false)
		// Allow for gRPC's pause before it redials, and then for the watch's own pause. Each takes at most 3 s plus 10 % jitter.
		time.Sleep(2*3300*time.Millisecond + time.Second)
		require.True(t, m.view().Healthy)
	})
}

func TestCallerDialOptionsAreUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		var calls atomic.Int64
		target := fakeConfig(alpha, guard.Options{})
		target.DialOptions = append(target.DialOptions, grpc.WithChainUnaryInterceptor(func(
			ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			calls.Add(1)
			return invoke(ctx, method, req, reply, cc, opts...)
		}))
		start(t, target)
		time.Sleep(time.Second)
		require.Positive(t, calls.Load())
	})
}

func TestWatchRequiresLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		target := fakeConfig(alpha, guard.Options{})
		var streams, requiring atomic.Int64
		target.DialOptions = append(target.DialOptions, grpc.WithChainStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, stream grpc.Streamer, opts ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			streams.Add(1)
			sent, _ := metadata.FromOutgoingContext(ctx)
			if slices.Equal(sent.Get(rpctypes.MetadataRequireLeaderKey), []string{rpctypes.MetadataHasLeader}) {
				requiring.Add(1)
			}
			return stream(ctx, desc, cc, method, opts...)
		}))
		start(t, target)
		time.Sleep(time.Second)
		require.Equal(t, int64(2), streams.Load())
		require.Equal(t, streams.Load(), requiring.Load())
	})
}

func TestCallerDialOptionsOverrideDefaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Members[0].Refuse.Store(true)
		target := fakeConfig(alpha, guard.Options{})
		minute := backoff.Config{BaseDelay: time.Minute, Multiplier: 1, MaxDelay: time.Minute}
		target.DialOptions = append(target.DialOptions, grpc.WithConnectParams(grpc.ConnectParams{Backoff: minute}))
		start(t, target)
		time.Sleep(longTime() + time.Second)
		require.Equal(t, int64(longTime().Minutes())+1, alpha.Members[0].Refusals.Load())
	})
}

// A write that comes between the client's initial read and the creation of its watch would be lost, unless the watch starts at the revision
// of the read. Probes are turned off, because they would find the lost write and so hide the bug.
func TestWatchStartsAtSnapshotRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Put(checkpointKey, encode(1))
		target := fakeConfig(alpha, guard.Options{WithoutProbe: true})
		target.DialOptions = append(target.DialOptions, grpc.WithChainUnaryInterceptor(func(
			ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			err := invoke(ctx, method, req, reply, cc, opts...)
			if read, ok := req.(*pb.RangeRequest); ok && string(read.Key) == checkpointPrefix {
				alpha.Put(checkpointKey, encode(2))
			}
			return err
		}))
		m := start(t, target)
		time.Sleep(time.Minute)
		require.Equal(t, uint64(2), m.view().Checkpoints["backup"])
	})
}
