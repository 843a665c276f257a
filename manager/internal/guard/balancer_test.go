package guard_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// Behind a load balancer one endpoint is several members, and only a new connection leads to another one.
func TestWatchLeavesHungMemberBehindBalancer(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 3)
	leader := alpha.Leader(t)
	alpha.Put(t, checkpointKey, encode(1))
	members := []*testcluster.Member{leader}
	for _, m := range alpha.Members {
		if m != leader {
			members = append(members, m)
		}
	}
	var dialed atomic.Int64
	balancer := func(ctx context.Context, address string) (net.Conn, error) {
		if address != "balancer" {
			return nil, errors.New("only the balancer is in reach")
		}
		return alpha.Network.Dial(ctx, members[(dialed.Add(1)-1)%3].Host)
	}
	m := start(t, guard.Config{
		Endpoints: []string{"balancer"}, DialOptions: []grpc.DialOption{grpc.WithContextDialer(balancer)}, Options: fastOptions(),
	})
	awaitCheckpoint(t, m, 1)
	require.Equal(t, int64(1), dialed.Load())

	leader.HangDisk(t)
	testutil.Eventually(t, "another leader", func() bool {
		_, err := alpha.Admin.Put(t.Context(), checkpointKey, encode(2))
		return err == nil
	})
	awaitCheckpoint(t, m, 2)
	require.Equal(t, []string{"balancer"}, m.Endpoints()[:1])
}
