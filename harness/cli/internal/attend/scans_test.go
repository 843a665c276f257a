package attend_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/attend"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// withScanHook passes each scan of the session through hook, which sends the scan or fails it.
func withScanHook(hook func(send func() error) error) func(*attend.Options) {
	intercept := func(
		ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		send := func() error { return invoke(ctx, method, req, reply, conn, opts...) }
		if read, ok := req.(*pb.RangeRequest); ok && read.KeysOnly && len(read.RangeEnd) > 0 {
			return hook(send)
		}
		return send()
	}
	return func(o *attend.Options) {
		config, err := o.Config()
		config.DialOptions = append(slices.Clone(config.DialOptions), grpc.WithChainUnaryInterceptor(intercept))
		o.Config = func() (clientv3.Config, error) { return config, err }
	}
}

func TestHealthyClusterGetsOneScanPerMinute(t *testing.T) {
	testutil.SkipIfShort(t)
	var scans atomic.Int32
	count := withScanHook(func(send func() error) error {
		scans.Add(1)
		return send()
	})
	s := runSession(t, watchingProgram, count, func(w *harness.World) {
		w.StartManager()
		w.Sleep(130 * time.Second)
	})
	require.NoError(t, s.err)
	require.EqualValues(t, 2, scans.Load())
}

// Nothing is written under /quiet/, so only a scan can show that its watch has caught up after the outage.
func TestFailingScansRunOneAtATimeAndBackOff(t *testing.T) {
	testutil.SkipIfShort(t)
	var scans, running atomic.Int32
	var overlapped atomic.Bool
	timeOut := withScanHook(func(func() error) error {
		scans.Add(1)
		if running.Add(1) > 1 {
			overlapped.Store(true)
		}
		defer running.Add(-1)
		time.Sleep(time.Second)
		return rpctypes.ErrGRPCTimeout
	})
	change := func(o *attend.Options) {
		timeOut(o)
		o.ViewPrefixes = append(o.ViewPrefixes, "/quiet/")
	}
	runSession(t, pollingProgram, change, func(w *harness.World) {
		w.StartManager()
		lost := w.Inject(fault.LoseQuorum(w.Cluster("alpha")))
		w.Sleep(15 * time.Second)
		lost.Heal()
		w.Sleep(time.Minute)
	})
	require.False(t, overlapped.Load())
	// Pauses of 1, 2, 4, 8 and 16 s fit into the minute, and each scan makes one request for each of the two prefixes.
	require.InDelta(t, 6, scans.Load()/2, 2)
}
