package guard_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// follow is the minimal use of package guard. It calls use with all keys under /services/ whenever they change, until ctx ends.
func follow(ctx context.Context, endpoints []string, use func(map[string]guard.Value)) error {
	c, err := guard.Open(guard.Config{Endpoints: endpoints})
	if err != nil {
		return err
	}
	defer c.Close()
	watchSnapshots(c, "/services/", func(s guard.Snapshot) { use(s.Values) })
	<-ctx.Done()
	return nil
}

func TestCallbackReceivesFullSnapshot(t *testing.T) {
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 1)
	ctx, cancel := context.WithCancel(t.Context())
	var latest atomic.Value
	ended := make(chan error)
	go func() { ended <- follow(ctx, alpha.Hosts(), func(now map[string]guard.Value) { latest.Store(now) }) }()
	for n := 1; n <= 2; n++ {
		alpha.Put(t, fmt.Sprintf("/services/web/%d", n), "10.0.0.1:80")
		testutil.Eventually(t, fmt.Sprintf("%d services", n), func() bool {
			now, _ := latest.Load().(map[string]guard.Value)
			return len(now) == n
		})
	}
	cancel()
	require.NoError(t, <-ended)
}

func TestQuietWatchIsProvenWithoutEvents(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 1)
	m := start(t, clusterConfig(alpha, fastOptions()))
	awaitHealthy(t, m)
	alpha.Put(t, "/elsewhere", "x")
	written := time.Now()
	testutil.Eventually(t, "proof of completeness", func() bool { return m.services.Status().Proven.After(written) })
}

func TestWatchResumesAfterMemberStops(t *testing.T) {
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 3)
	core, logs := observer.New(zap.WarnLevel)
	cfg, leader := clusterConfig(alpha, neverIdle()), alpha.Leader(t)
	cfg.Logger = zap.New(core)
	// Keep the watch off the leader, because the test kills a watched member. An election could make the other stream move too.
	cfg.Endpoints = slices.DeleteFunc(cfg.Endpoints, func(host string) bool { return host == leader.Host })
	m := start(t, cfg)
	awaitStreams(t, alpha, checkpointPrefix, 2)
	alpha.Put(t, checkpointKey, encode(1))
	awaitCheckpoint(t, m, 1)
	endpoint := m.view().Endpoint

	alpha.At(t, endpoint).Kill(t)
	alpha.Put(t, checkpointKey, encode(2))
	awaitCheckpoint(t, m, 2)
	awaitStreams(t, alpha, checkpointPrefix, 3)

	require.NotEqual(t, endpoint, m.view().Endpoint)
	require.Equal(t, 2, alpha.Snapshots(checkpointPrefix), "each stream has read once")
	var err *guard.OpError
	require.ErrorAs(t, m.view().Err, &err)
	require.Equal(t, "alpha", err.Cluster)
	// The view's last error may come from the next member that the watch tried, if that member had no leader yet. So the test looks for the
	// killed member's endpoint in the log instead.
	require.NotEmpty(t, err.Endpoint)
	left := logs.FilterMessage("watch left its member").
		FilterField(zap.String("endpoint", endpoint)).FilterField(zap.String("cluster", "alpha"))
	require.NotZero(t, left.Len(), "%v", logs.All())
}

func TestCompactedWatchReloadsSnapshot(t *testing.T) {
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 3)
	leader := alpha.Leader(t)
	target := clusterConfig(alpha, neverIdle())
	// Keep the watches off the leader, so that the other members still have a leader when the test kills a watched member.
	target.Endpoints = slices.DeleteFunc(target.Endpoints, func(host string) bool { return host == leader.Host })
	alpha.Put(t, servicePrefix+"web/1", "10.0.0.1:80")
	m := start(t, target)
	awaitStreams(t, alpha, servicePrefix, 2)
	testutil.Eventually(t, "a proof", func() bool { return m.services.Status().Confirmed })

	for _, endpoint := range target.Endpoints {
		alpha.At(t, endpoint).Withhold(t)
	}
	alpha.Delete(t, servicePrefix+"web/1")
	revision := alpha.Put(t, "/elsewhere", "x")
	_, err := alpha.Admin.Compact(t.Context(), revision, clientv3.WithCompactPhysical())
	require.NoError(t, err)
	alpha.At(t, target.Endpoints[0]).Kill(t)

	testutil.Eventually(t, "the service's end", func() bool { return len(m.view().Services) == 0 })
	require.Positive(t, m.reattaches(guard.ReasonCompacted))
}

func TestOtherStreamDeliversWithheldEvents(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 3)
	m := start(t, clusterConfig(alpha, neverIdle()))
	awaitStreams(t, alpha, checkpointPrefix, 2)

	alpha.At(t, m.checkpoint.Status().Endpoint).Withhold(t)
	alpha.Put(t, checkpointKey, encode(1))
	awaitCheckpoint(t, m, 1)
}

func TestWatchLeavesLeaderWithHungDisk(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 3)
	leader := alpha.Leader(t)
	target := clusterConfig(alpha, fastOptions())
	// Put the leader first, because a watch starts on the first endpoint.
	target.Endpoints = append([]string{leader.Host}, target.Endpoints...)
	m := start(t, target)
	awaitHealthy(t, m)
	require.Equal(t, leader.Host, m.view().Endpoint)
	alpha.Put(t, checkpointKey, encode(1))
	awaitCheckpoint(t, m, 1)

	heal := leader.HangDisk(t)
	var others []string
	for _, host := range alpha.Hosts() {
		if host != leader.Host {
			others = append(others, host)
		}
	}
	alpha.Admin.SetEndpoints(others...)
	// Retry the write, because the first attempts may be forwarded to the hung leader and get lost.
	testutil.Eventually(t, "a write", func() bool {
		_, err := alpha.Admin.Put(t.Context(), checkpointKey, encode(2))
		return err == nil
	})
	awaitCheckpoint(t, m, 2)
	testutil.Eventually(t, "the leader to be found stale", func() bool { return m.stale(leader.Host) != nil })

	heal()
	alpha.Put(t, checkpointKey, encode(3))
	awaitCheckpoint(t, m, 3)
}

// awaitStreams waits until the cluster's clients have requested at least count watches on prefix.
func awaitStreams(t *testing.T, c *testcluster.Cluster, prefix string, count int) {
	t.Helper()
	testutil.Eventually(t, fmt.Sprint(count, " streams"), func() bool { return len(c.Watches(prefix)) >= count })
}
