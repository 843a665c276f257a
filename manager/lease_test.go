package manager_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// The manager must let each lease keepalive stream end normally. If a client cancels the stream instead, etcd before 3.7 counts the stream
// as a request that failed with the code Unavailable.
func TestRenewalIsNotCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended, cancelled atomic.Int64
		count := func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
			err := serve(server, stream)
			if !strings.HasSuffix(info.FullMethod, "/LeaseKeepAlive") {
				return err
			}

			select {
			// Simulate a busy server, which ends the stream 1 ms late.
			case <-time.After(time.Millisecond):
				ended.Add(1)
			case <-stream.Context().Done():
				cancelled.Add(1)
			}
			return err
		}

		alpha := testcluster.StartFake(t, 3, grpc.StreamInterceptor(count))
		startManager(t, configWithInstance("a"), fakeTarget(alpha, "alpha"))
		time.Sleep(time.Minute)

		require.NotZero(t, ended.Load())
		require.Zero(t, cancelled.Load())
	})
}
