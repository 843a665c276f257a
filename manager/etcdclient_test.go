package manager_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// workingEtcdClient returns the etcd client of the cluster alpha, after checking that a read through the client succeeds. The context that
// was passed to Cluster.Client is canceled on return, so callers also test that the client outlives that context.
func workingEtcdClient(t *testing.T, m *manager.Manager) *clientv3.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	defer cancel()

	c, err := m.Cluster("alpha")
	require.NoError(t, err)
	client, err := c.Client(ctx)
	require.NoError(t, err)
	_, err = client.Get(ctx, jobKey)
	require.NoError(t, err)
	return client
}

func TestEtcdClientEndsWithItsHandle(t *testing.T) {
	for name, end := range map[string]func(r *registrant){
		"ends the session when the target of the cluster changes": (*registrant).retarget,
		"ends the session when the cluster is removed": func(r *registrant) {
			require.NoError(r.t, r.Apply(r.t.Context(), nil))
		},
		"ends the session when the manager is closed": func(r *registrant) { require.NoError(r.t, r.Close()) },
	} {
		t.Run(name, func(t *testing.T) {
			runRegistrant(t, func(t *testing.T, r *registrant) {
				c, err := r.Cluster("alpha")
				require.NoError(t, err)
				client := workingEtcdClient(t, r.Manager)
				require.Same(t, client, workingEtcdClient(t, r.Manager))
				session, err := concurrency.NewSession(client)
				require.NoError(t, err)

				end(r)
				select {
				case <-session.Done():
				case <-time.After(5 * time.Second):
					require.Fail(t, "the session did not end")
				}
				_, err = c.Client(t.Context())
				require.ErrorIs(t, err, manager.ErrClusterGone)
			})
		})
	}
}

func TestEtcdClientIsCreatedAgain(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		// The new target has a user name and a password, so creating an etcd client now needs an answer from etcd.
		r.retarget()
		time.Sleep(5 * time.Second)
		c, err := r.Cluster("alpha")
		require.NoError(t, err)

		heal := r.etcd.Inject(fault.BlackholeManager(r.etcd.Cluster(), 1))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		_, err = c.Client(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, time.Second, time.Since(begun))

		heal()
		closed := workingEtcdClient(t, r.Manager)
		require.NoError(t, closed.Close())
		require.NotSame(t, closed, workingEtcdClient(t, r.Manager))
	})
}

func TestEtcdClientLogsIn(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		_, err := r.admin.UserAdd(t.Context(), "root", "made-up")
		require.NoError(t, err)
		_, err = r.admin.UserGrantRole(t.Context(), "root", "root")
		require.NoError(t, err)
		require.NoError(t, r.Apply(t.Context(), nil))
		_, err = r.admin.AuthEnable(t.Context())
		require.NoError(t, err)

		target := manager.Target{Cluster: "alpha", Endpoints: r.etcd.Endpoints(), Username: "root", Password: "made-up"}
		require.NoError(t, r.Apply(t.Context(), []manager.Target{target}))
		_, err = workingEtcdClient(t, r.Manager).AuthDisable(t.Context())
		require.NoError(t, err)
	})
}

func TestEtcdClientDoesNotDelayClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := startManager(t, configWith(guard.Options{}), fakeTarget(alpha, "alpha"))
		client := workingEtcdClient(t, m)
		alpha.Members[0].Freeze()
		go func() { _, _ = client.Get(t.Context(), jobKey) }()
		time.Sleep(time.Second)

		begun := time.Now()
		require.NoError(t, m.Close())
		require.LessOrEqual(t, time.Since(begun), guard.CloseGrace)
		synctest.Wait()
		require.Zero(t, alpha.Members[0].Open.Load())
	})
}

func TestUnboundHandleHasNoEtcdClient(t *testing.T) {
	c, err := startManager(t, fastConfig()).Cluster("")
	require.NoError(t, err)
	_, err = c.Client(t.Context())
	require.ErrorIs(t, err, manager.ErrNoCluster)
}

// A candidate that is waiting to become leader loses its campaign when the configuration is reloaded. If the candidate campaigns again with
// the same lease, as in ExampleCluster_Client, it does not have to wait for its own old key to expire.
func TestStandbyLeadsAtOnceAfterReload(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		leader, err := concurrency.NewSession(r.admin)
		require.NoError(t, err)
		require.NoError(t, concurrency.NewElection(leader, "/leader").Campaign(t.Context(), "rival"))

		standby := &candidate{manager: r.Manager}
		r.retarget()
		_, err = standby.campaign(t.Context())
		require.Error(t, err, "the reload ends the campaign")

		require.NoError(t, leader.Close())
		begun := time.Now()
		_, err = standby.campaign(t.Context())
		require.NoError(t, err)
		require.Less(t, time.Since(begun), time.Second)
	})
}
