package manager_test

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// runTwo runs body with two etcd clusters, alpha and beta. In each cluster, the value of key is the cluster's name.
func runTwo(t *testing.T, body func(t *testing.T, alpha, beta *etcdtest.Cluster)) {
	etcdtest.Run(t, func(t *testing.T, alpha *etcdtest.Cluster) {
		beta := alpha.StartAnother("beta")
		alpha.Put(key, "alpha")
		beta.Put(key, "beta")
		body(t, alpha, beta)
	})
}

func mixedTarget(endpoints ...[]string) manager.Target {
	return manager.Target{Cluster: "alpha", Endpoints: slices.Concat(endpoints...)}
}

func TestFirstAnswerHoldsUntilOutvoted(t *testing.T) {
	runTwo(t, func(t *testing.T, alpha, beta *etcdtest.Cluster) {
		heal := alpha.Inject(fault.Refuse(alpha.Cluster().Members()[1]))
		s := start(t, mixedTarget(beta.Endpoints()[:1], alpha.Endpoints()[:2]))
		time.Sleep(time.Minute)
		s.requireValue("beta")

		heal()
		time.Sleep(10 * time.Second)
		s.requireValue("alpha")
		require.NotEmpty(t, alpha.Get(ownKey))
		require.Equal(t, alpha.Endpoints()[:2], s.client().Endpoints())
	})
}

func TestReloadKeepsIdentity(t *testing.T) {
	runTwo(t, func(t *testing.T, alpha, beta *etcdtest.Cluster) {
		s := start(t, serviceTarget(alpha))
		time.Sleep(3 * time.Second)

		s.reload(mixedTarget(beta.Endpoints()[:1], alpha.Endpoints()))
		time.Sleep(10 * time.Second)
		s.requireValue("alpha")
		require.Nil(t, s.view().Pending)
		require.Zero(t, s.view().History)
		require.Empty(t, beta.Get(ownKey))
	})
}

func TestReloadMovesToClusterWithMinorityDown(t *testing.T) {
	runTwo(t, func(t *testing.T, alpha, beta *etcdtest.Cluster) {
		s := start(t, serviceTarget(alpha))
		beta.Inject(fault.Blackhole(beta.Cluster().Members()[0]))
		time.Sleep(3 * time.Second)

		s.reload(serviceTarget(beta))
		time.Sleep(5 * time.Second)
		s.requireValue("beta")
		require.Equal(t, 1, s.view().History)
		require.Empty(t, alpha.Get(ownKey))
	})
}

// The only configured address is rerouted from the cluster blue to the cluster green. The manager must switch to green, although blue keeps
// running and its members are still reachable at the addresses that the manager has discovered.
func TestOnlyConfiguredNameMovesViewAndClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blue, green := testcluster.StartFake(t, 3), testcluster.StartFake(t, 1)
		green.ClusterID = 2
		green.Put(key, "green")
		var named atomic.Pointer[testcluster.Fake]
		named.Store(blue)
		s := start(t, dialedTarget(func(ctx context.Context, address string) (net.Conn, error) {
			if address == "service" {
				return named.Load().Dial(ctx, "m0")
			}
			return blue.Dial(ctx, address)
		}, "service"))
		client := s.client()
		time.Sleep(10 * time.Second)
		require.Equal(t, []string{"service"}, client.Endpoints())

		named.Store(green)
		blue.Cut()
		time.Sleep(10 * time.Second)
		s.requireValue("green")
		require.Equal(t, []string{"service"}, client.Endpoints())
		require.Equal(t, 1, green.Leases())
	})
}

// The name has moved, but the member that it led to is down. That looks like a member which has come back empty on another machine, so the
// manager must stay with blue until it finds that member again.
func TestMovedNameWaitsForItsFormerMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blue, green := testcluster.StartFake(t, 3), testcluster.StartFake(t, 1)
		green.ClusterID = 2
		blue.Put(key, "blue")
		green.Put(key, "green")
		var named atomic.Pointer[testcluster.Fake]
		named.Store(blue)
		s := start(t, dialedTarget(func(ctx context.Context, address string) (net.Conn, error) {
			if address == "service" {
				return named.Load().Dial(ctx, "m0")
			}
			return blue.Dial(ctx, address)
		}, "service"))
		time.Sleep(10 * time.Second)

		named.Store(green)
		blue.Members[0].Refuse.Store(true)
		blue.Members[0].Cut()
		time.Sleep(time.Minute)
		s.requireValue("blue")

		blue.Members[0].Refuse.Store(false)
		time.Sleep(10 * time.Second)
		s.requireValue("green")
	})
}

func TestReloadMakesRestoredMemberMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put(key, "saved")
		restore := alpha.Backup()
		alpha.Put(key, "undone")
		s := start(t, dialedTarget(alpha.Dial, alpha.Endpoints()...))
		time.Sleep(3 * time.Second)

		alpha.Stop()
		restore()
		alpha.Members[0].Refuse.Store(false)
		time.Sleep(20 * time.Second)
		require.False(t, s.view().Healthy)
		require.Zero(t, s.view().History)

		s.reload(dialedTarget(alpha.Dial, "m0"))
		time.Sleep(3 * time.Second)
		s.requireValue("saved")
		require.Equal(t, 1, s.view().History)
	})
}

func TestPendingTargetCountsEachRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		alpha.Members[1].Refuse.Store(true)
		alpha.Put(key, "saved")
		restore := alpha.Backup()
		s := start(t, dialedTarget(alpha.Dial, "m0"))
		s.reload(dialedTarget(alpha.Dial, "m1"))
		for range 2 {
			alpha.Put(key, "undone")
			time.Sleep(3 * time.Second)
			restore()
			time.Sleep(10 * time.Second)
		}
		require.Equal(t, 2, s.view().History)

		alpha.Members[1].Refuse.Store(false)
		time.Sleep(10 * time.Second)
		s.requireValue("saved")
		require.Nil(t, s.view().Pending)
		require.Equal(t, 2, s.view().History)
	})
}

// The cluster is restored from a backup while the manager is pointed at another member. The restore undoes only a deletion, so the newest
// write that the manager saw still exists. The manager must detect the restore by comparing all keys with its old view.
func TestSuccessorComparesKeysWithPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		alpha.Members[1].Unlisted.Store(true)
		alpha.Put(key, "saved")
		restore := alpha.Backup()
		s := start(t, dialedTarget(alpha.Dial, "m0"))
		time.Sleep(time.Second)
		alpha.Delete(key)
		time.Sleep(time.Second)

		alpha.Members[0].Freeze()
		restore()
		for range 10 {
			alpha.Put("/elsewhere", "")
		}
		s.reload(dialedTarget(alpha.Dial, "m1"))
		time.Sleep(5 * time.Second)
		s.requireValue("saved")
		require.Equal(t, 1, s.view().History)
	})
}
