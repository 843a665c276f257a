package manager_test

import (
	"context"
	"crypto/tls"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestConfigValidationErrors(t *testing.T) {
	for _, c := range []struct {
		name string
		cfg  manager.Config
		want string
	}{
		{
			"rejects a progress interval that equals the idle timeout", configWith(guard.Options{ProgressInterval: 10 * time.Second}),
			"progress interval 10s must be shorter than idle timeout 10s",
		},
		{"rejects a negative probe grace period", configWith(guard.Options{ProbeGrace: -1}), "probe grace is negative: -1ns"},
		{
			"rejects a backoff base above the backoff cap",
			configWith(guard.Options{BackoffBase: time.Minute}), "backoff base 1m0s must not exceed backoff cap 3s",
		},
		{"rejects a negative escalation of timeouts", configWith(guard.Options{Escalation: -1}), "escalation must be at least 1, not -1"},
		{"rejects a config without a prefix", manager.Config{}, "there is no prefix to watch"},
		{"rejects an empty prefix", manager.Config{Prefixes: []string{""}}, "a prefix is empty"},
		{"rejects a prefix that occurs twice", manager.Config{Prefixes: []string{"/a", "/a"}}, `prefix "/a" occurs twice`},
		{
			"rejects a negative number of registration tries",
			manager.Config{Prefixes: []string{"/a"}, RegisterTries: -1},
			"register tries must be at least 1, not -1",
		},
		{"rejects a negative close timeout", manager.Config{Prefixes: []string{"/a"}, CloseTimeout: -1}, "close timeout is negative: -1ns"},
		{
			"rejects a registration with an empty key",
			manager.Config{Prefixes: []string{"/a"}, Registration: manager.Registration{Keys: []manager.KeyValue{{}}}},
			"a key of the registration is empty",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := manager.New(c.cfg)
			require.ErrorContains(t, err, c.want)
		})
	}
	m, err := manager.New(manager.Config{Prefixes: []string{"/a"}, Registration: instance("one")})
	require.NoError(t, err)
	require.NoError(t, m.Close())
}

func TestApplyRejectsInvalidTargets(t *testing.T) {
	m := startManager(t, fastConfig(), manager.Target{Cluster: "kept", Endpoints: []string{refusingAddress(t)}})
	good := manager.Target{Cluster: "alpha", Endpoints: []string{refusingAddress(t)}}
	for _, c := range []struct {
		name    string
		targets []manager.Target
		want    manager.TargetError
	}{
		{
			"rejects a blank cluster name",
			[]manager.Target{{Cluster: " ", Endpoints: good.Endpoints}},
			manager.TargetError{Reason: "the name is empty"},
		},
		{
			"rejects two cluster names that differ only in spaces",
			[]manager.Target{good, {Cluster: " alpha", Endpoints: good.Endpoints}},
			manager.TargetError{Cluster: "alpha", Reason: "the name occurs twice"},
		},
		{
			"rejects a cluster without endpoints",
			[]manager.Target{{Cluster: "alpha"}},
			manager.TargetError{Cluster: "alpha", Reason: "there is no endpoint"},
		},
		{
			"rejects an empty endpoint",
			[]manager.Target{{Cluster: "alpha", Endpoints: []string{""}}},
			manager.TargetError{Cluster: "alpha", Reason: "it is empty"},
		},
		{
			"rejects an endpoint with the scheme ftp",
			[]manager.Target{{Cluster: "alpha", Endpoints: []string{"ftp://a"}}},
			manager.TargetError{Cluster: "alpha", Endpoint: "ftp://a", Reason: "its scheme is not http, https, unix or unixs"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := m.Apply(t.Context(), c.targets)
			require.ErrorIs(t, err, manager.ErrInvalidTarget)
			var wrong *manager.TargetError
			require.ErrorAs(t, err, &wrong)
			require.Equal(t, c.want, *wrong)
			_, kept := m.View("kept")
			require.True(t, kept)
		})
	}
}

func TestUnreachableClusterSyncsOnceStarted(t *testing.T) {
	testutil.SkipIfShort(t)
	hosts := testcluster.FreeHosts(t, 1)
	m := startManager(t, fastConfig(), manager.Target{Cluster: "alpha", Endpoints: hosts})
	v, ok := m.View("alpha")
	require.True(t, ok)
	require.False(t, v.Healthy)
	require.Error(t, v.Err)
	require.NotNil(t, v.Prefixes[servicePrefix].Values)
	require.NotNil(t, v.Prefixes[jobPrefix].Values)
	testutil.Eventually(t, "a refusal", func() bool { return view(t, m, "alpha").Err != manager.ErrPending })
	var refused *guard.OpError
	require.ErrorAs(t, view(t, m, "alpha").Err, &refused)
	require.Equal(t, hosts[0], refused.Endpoint)

	alpha := testcluster.StartClusterOn(t, "alpha", hosts)
	alpha.Put(t, jobKey, "1")
	awaitJob(t, m, "alpha", "1")
	_, ok = m.View("beta")
	require.False(t, ok)
}

func TestUnchangedTargetKeepsRuntime(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 3)
	m := startManager(t, fastConfig(), targetOf(alpha))
	testutil.Eventually(t, "two streams", func() bool { return len(alpha.Watches(jobPrefix)) == 2 })
	reordered := targetOf(alpha)
	slices.Reverse(reordered.Endpoints)
	reordered.Endpoints = append(reordered.Endpoints, " "+reordered.Endpoints[0]+" ")
	require.NoError(t, m.Apply(t.Context(), []manager.Target{reordered}))
	require.Nil(t, view(t, m, "alpha").Pending)
	alpha.Put(t, jobKey, "1")
	awaitJob(t, m, "alpha", "1")
	require.Len(t, alpha.Watches(jobPrefix), 2)
}

func TestOldRuntimeServesUntilSuccessorIsReady(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 3)
	m := startManager(t, fastConfig(), targetOf(alpha))
	awaitHealthy(t, m, "alpha")
	alpha.Put(t, jobKey, "1")
	awaitJob(t, m, "alpha", "1")

	nowhere := targetOf(alpha)
	nowhere.Endpoints = testcluster.FreeHosts(t, 1)
	require.NoError(t, m.Apply(t.Context(), []manager.Target{nowhere}))
	alpha.Put(t, jobKey, "2")
	awaitJob(t, m, "alpha", "2")
	require.True(t, view(t, m, "alpha").Healthy)

	elsewhere := targetOf(alpha)
	elsewhere.Endpoints = elsewhere.Endpoints[1:]
	revision := view(t, m, "alpha").Revision
	require.NoError(t, m.Apply(t.Context(), []manager.Target{elsewhere}))
	testutil.Eventually(t, "the successor", func() bool {
		v := view(t, m, "alpha")
		require.Equal(t, "2", job(v))
		require.GreaterOrEqual(t, v.Revision, revision)
		require.True(t, v.Healthy)
		revision = v.Revision
		return v.Prefixes[servicePrefix].Endpoint == elsewhere.Endpoints[0]
	})
	alpha.Put(t, jobKey, "3")
	awaitJob(t, m, "alpha", "3")
	require.NoError(t, m.Apply(t.Context(), nil))
	requireNoLeaks(t, alpha)
}

func TestRevertingTargetStopsSuccessor(t *testing.T) {
	testutil.SkipIfShort(t)
	alpha := testcluster.StartCluster(t, "alpha", 1)
	m := startManager(t, fastConfig(), targetOf(alpha))
	awaitHealthy(t, m, "alpha")
	changed := targetOf(alpha)
	changed.TLS = &tls.Config{}
	changed.Endpoints = testcluster.FreeHosts(t, 1)
	require.NoError(t, m.Apply(t.Context(), []manager.Target{changed}))
	require.NoError(t, m.Apply(t.Context(), []manager.Target{changed}))
	require.NoError(t, m.Apply(t.Context(), []manager.Target{targetOf(alpha)}))
	require.True(t, view(t, m, "alpha").Healthy)
	require.Len(t, alpha.Watches(jobPrefix), 1)
}

func TestRemovalCleansUpOnlyThatCluster(t *testing.T) {
	testutil.SkipIfShort(t)
	alpha, beta := testcluster.StartCluster(t, "alpha", 1), testcluster.StartCluster(t, "beta", 1)
	cfg := fastConfig()
	cfg.Registration = instance("one")
	m := startManager(t, cfg, targetOf(alpha), targetOf(beta))
	awaitHealthy(t, m, "alpha")
	awaitHealthy(t, m, "beta")
	testutil.Eventually(t, "the registration", func() bool { return len(alpha.Keys(t, ownPrefix)) == 2 })

	require.NoError(t, m.Apply(t.Context(), []manager.Target{targetOf(beta)}))
	_, ok := m.View("alpha")
	require.False(t, ok)
	require.Zero(t, alpha.Network.Open())
	require.Empty(t, alpha.Leases(t))
	require.Empty(t, alpha.Keys(t, ownPrefix))
	require.True(t, view(t, m, "beta").Healthy)
	require.Len(t, beta.Watches(jobPrefix), 1)
}

func TestCanceledApplyStillClosesCluster(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 1)
	m := startManager(t, fastConfig(), targetOf(alpha))
	awaitHealthy(t, m, "alpha")
	err := m.Apply(canceledContext(), nil)
	if err != nil {
		require.ErrorIs(t, err, context.Canceled)
	}
	require.NoError(t, m.Close())
	requireNoLeaks(t, alpha)
}

func TestManagerCloseReleasesAllResources(t *testing.T) {
	testutil.SkipIfShort(t)
	alpha, beta := testcluster.StartCluster(t, "alpha", 3), testcluster.StartCluster(t, "beta", 1)
	cfg := fastConfig()
	cfg.Registration = instance("one")
	m := startManager(t, cfg, targetOf(alpha), targetOf(beta),
		manager.Target{Cluster: "gamma", Endpoints: testcluster.FreeHosts(t, 2)})
	awaitHealthy(t, m, "alpha")
	awaitHealthy(t, m, "beta")
	require.NoError(t, m.Close())
	requireNoLeaks(t, alpha, beta)
	require.Empty(t, alpha.Leases(t))

	require.ErrorIs(t, m.Apply(t.Context(), nil), manager.ErrClosed)
	_, ok := m.View("alpha")
	require.False(t, ok)
	require.NoError(t, m.Close())
}

func TestConcurrentApply(t *testing.T) {
	testutil.SkipIfShort(t)
	alpha, beta := testcluster.StartCluster(t, "alpha", 1), testcluster.StartCluster(t, "beta", 1)
	cfg := fastConfig()
	cfg.Registration = instance("one")
	m := startManager(t, cfg)
	var calls errgroup.Group
	sets := [][]manager.Target{nil, {targetOf(alpha)}, {targetOf(beta), targetOf(alpha)}, {targetOf(beta)}}
	for i := range 24 {
		calls.Go(func() error { return m.Apply(t.Context(), sets[i%len(sets)]) })
	}
	var reader sync.WaitGroup
	stop := make(chan struct{})
	reader.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				m.View("alpha")
			}
		}
	})
	require.NoError(t, calls.Wait())
	close(stop)
	reader.Wait()
	require.NoError(t, m.Apply(t.Context(), sets[2]))
	awaitHealthy(t, m, "alpha")
	awaitHealthy(t, m, "beta")
	testutil.Eventually(t, "the registration", func() bool { return len(alpha.Keys(t, ownPrefix)) == 2 })
	require.NoError(t, m.Close())
	requireNoLeaks(t, alpha, beta)
	require.Empty(t, alpha.Leases(t))
}
