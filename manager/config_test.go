package manager_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// A TTL may be shorter than the refresh interval of 30 s, because the lease is renewed at a third of its TTL.
func TestShortLeaseIsRenewedThreeTimesPerTTL(t *testing.T) {
	for _, c := range []struct{ configured, granted time.Duration }{
		{30 * time.Second, 30 * time.Second},
		{6 * time.Second, 6 * time.Second},
		{30 * time.Millisecond, time.Second},
	} {
		t.Run(c.configured.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var renewals atomic.Int64
				count := func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
					if strings.HasSuffix(info.FullMethod, "/LeaseKeepAlive") {
						renewals.Add(1)
					}
					return serve(server, stream)
				}
				alpha := testcluster.StartFake(t, 1, grpc.StreamInterceptor(count))
				cfg := manager.Config{Prefixes: []string{servicePrefix}, Registration: instance("one"), LeaseTTL: c.configured}
				startManager(t, cfg, fakeTarget(alpha, "alpha"))

				time.Sleep(4 * c.granted)
				require.InDelta(t, 12, renewals.Load(), 1)
			})
		})
	}
}
