package manager_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestSetRegistrationReplacesOldKeys(t *testing.T) {
	testutil.SkipIfShort(t)
	alpha, beta := testcluster.StartCluster(t, "alpha", 1), testcluster.StartCluster(t, "beta", 1)
	alpha.Put(t, ownPrefix+"stranger:6000/info", "{}")
	cfg := configWithInstance("10.0.0.1:6000")
	// The lease outlasts the test, so an old key can disappear only because the manager deletes the key.
	cfg.LeaseTTL = 2 * testutil.Timeout
	m := startManager(t, cfg, targetOf(alpha), targetOf(beta))
	awaitRegistered(t, alpha, m)
	awaitRegistered(t, beta, m)

	require.NoError(t, m.SetRegistration(instance("10.0.0.2:6000")))
	require.Equal(t, []string{ownPrefix + "10.0.0.2:6000/info", ownPrefix + "10.0.0.2:6000/ttl"}, m.OwnKeys("alpha"))
	standing := func(c *testcluster.Cluster, want ...string) {
		t.Helper()
		testutil.Eventually(t, "the moved registration", func() bool { return len(c.Keys(t, ownPrefix+"10.0.0.1")) == 0 })
		require.Len(t, c.Leases(t), 1)
		require.Equal(t, append(m.OwnKeys(c.Name), want...), c.Keys(t, ownPrefix))
	}
	testutil.Eventually(t, "the new keys", func() bool {
		return len(alpha.Keys(t, ownPrefix+"10.0.0.2")) == 2 && len(beta.Keys(t, ownPrefix+"10.0.0.2")) == 2
	})
	standing(alpha, ownPrefix+"stranger:6000/info")
	standing(beta)

	require.ErrorContains(t, m.SetRegistration(manager.Registration{Heartbeat: "a", Keys: []manager.KeyValue{{Key: "a"}}}), "occurs twice")
	require.Equal(t, ownPrefix+"10.0.0.2:6000/info", m.OwnKeys("alpha")[0], "a wrong registration changes nothing")

	require.NoError(t, m.SetRegistration(manager.Registration{}))
	require.Nil(t, m.OwnKeys("alpha"))
	testutil.Eventually(t, "no registration", func() bool { return len(alpha.Leases(t)) == 0 && len(beta.Leases(t)) == 0 })
	require.Equal(t, []string{ownPrefix + "stranger:6000/info"}, alpha.Keys(t, ownPrefix))

	// Switch between two registrations faster than the manager can write them to etcd. Only the keys of the last one must remain.
	for _, address := range []string{"a:1", "b:1", "a:1", "b:1", "a:1"} {
		require.NoError(t, m.SetRegistration(instance(address)))
	}
	awaitRegistered(t, alpha, m)
	awaitRegistered(t, beta, m)
	testutil.Eventually(t, "one lease each", func() bool { return len(alpha.Leases(t)) == 1 && len(beta.Leases(t)) == 1 })
	testutil.Eventually(t, "the last keys alone", func() bool {
		return len(alpha.Keys(t, ownPrefix+"a:1")) == 2 && len(alpha.Keys(t, ownPrefix+"b:1")) == 0
	})
	require.NoError(t, m.Close())
	require.Empty(t, alpha.Leases(t))
	require.Equal(t, []string{ownPrefix + "stranger:6000/info"}, alpha.Keys(t, ownPrefix))
	requireNoLeaks(t, alpha, beta)
}

func TestSetRegistrationAppliesToNewClusters(t *testing.T) {
	alpha, beta := testcluster.StartCluster(t, "alpha", 1), testcluster.StartCluster(t, "beta", 1)
	m := startManager(t, fastConfig(), targetOf(alpha))
	awaitHealthy(t, m, "alpha")
	require.Empty(t, alpha.Keys(t, ownPrefix))
	require.NoError(t, m.SetRegistration(instance("late:6000")))
	awaitRegistered(t, alpha, m)
	require.NoError(t, m.Apply(t.Context(), []manager.Target{targetOf(alpha), targetOf(beta)}))
	awaitRegistered(t, beta, m)
}

func TestSetRegistrationDuringTargetChange(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 1)
	m := startManager(t, configWithInstance("old:6000"), targetOf(alpha))
	awaitRegistered(t, alpha, m)
	changed := targetOf(alpha)
	changed.Endpoints = testcluster.FreeHosts(t, 1)
	require.NoError(t, m.Apply(t.Context(), []manager.Target{changed}))
	require.NoError(t, m.SetRegistration(instance("new:6000")))
	awaitRegistered(t, alpha, m)
	changed.Endpoints = append(changed.Endpoints, alpha.Hosts()...)
	require.NoError(t, m.Apply(t.Context(), []manager.Target{changed}))
	testutil.Eventually(t, "the new keys alone", func() bool {
		return len(alpha.Leases(t)) == 1 && len(alpha.Keys(t, ownPrefix)) == 2
	})
	awaitRegistered(t, alpha, m)
}

func TestSetRegistrationReachesPendingSuccessor(t *testing.T) {
	testutil.SkipIfShort(t)
	alpha := testcluster.StartCluster(t, "alpha", 1)
	m := startManager(t, configWithInstance("old:6000"), targetOf(alpha))
	awaitRegistered(t, alpha, m)
	way := testcluster.NewNetwork()
	way.Cut()
	changed := targetOf(alpha)
	changed.Endpoints = []string{"http://" + alpha.Hosts()[0]}
	changed.DialOptions = []grpc.DialOption{grpc.WithContextDialer(way.Dial)}
	require.NoError(t, m.Apply(t.Context(), []manager.Target{changed}))
	require.NoError(t, m.SetRegistration(instance("new:6000")))
	awaitRegistered(t, alpha, m)
	testutil.Eventually(t, "the old keys' end", func() bool { return len(alpha.Keys(t, ownPrefix)) == 2 })
	before := alpha.Leases(t)

	handle, err := m.Cluster("alpha")
	require.NoError(t, err)
	way.Restore()
	awaitHandleGone(t, handle)
	alpha.Delete(t, m.OwnKeys("alpha")[0])
	awaitRegistered(t, alpha, m)
	require.Equal(t, before, alpha.Leases(t))
	require.Equal(t, m.OwnKeys("alpha"), alpha.Keys(t, ownPrefix))
}
