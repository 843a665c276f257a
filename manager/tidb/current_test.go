package tidb_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

var oneMember = etcdtest.Options{Members: 1}

func alphaAt(endpoints []string) manager.Target {
	return manager.Target{Cluster: "alpha", Endpoints: endpoints}
}

func putServer(etcd *etcdtest.Cluster, address string) {
	etcd.Put(topologyPrefix+address+"/info", "{}")
	etcd.Put(topologyPrefix+address+"/ttl", "1")
}

func forAMinute(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func TestStateDoesNotWaitForOnChange(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		blocked, release := context.WithCancel(t.Context())
		defer release()
		var seen []uint64
		m := startManager(t, tidb.Config{OnChange: func(_ string, v tidb.View) {
			<-blocked.Done()
			seen = append(seen, v.Checkpoints["backup"])
		}}, alphaAt(etcd.Endpoints()))
		time.Sleep(time.Second)

		putServer(etcd, "a:1")
		for current := range uint64(3) {
			etcd.Put(checkpointKey, encode(current+1))
			_, err := m.WaitCheckpointAdvance(forAMinute(t), "alpha", "backup", current)
			require.NoError(t, err)
		}
		time.Sleep(time.Second)
		backends, err := m.Topology()
		require.NoError(t, err)
		require.Contains(t, backends, "alpha/a:1")

		release()
		require.NoError(t, m.Close())
		require.Equal(t, []uint64{0, 1, 2, 3, 0}, slices.Compact(seen))
	}, oneMember)
}

// The manager is pointed at another cluster, whose checkpoint is lower but was written at the same revision. Checkpoints must still yield
// the new cluster's checkpoint.
func TestCheckpointsStartOverInAnotherCluster(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, first *etcdtest.Cluster) {
		second := first.StartAnother("beta")
		first.Put(checkpointKey, encode(70))
		second.Put(checkpointKey, encode(30))
		m := startManager(t, tidb.Config{}, alphaAt(first.Endpoints()))

		var seen []uint64
		for checkpoint, err := range m.Checkpoints(forAMinute(t), "alpha", "backup") {
			require.NoError(t, err)
			seen = append(seen, checkpoint.Value)
			if checkpoint.History == 1 {
				break
			}
			require.NoError(t, m.Apply(t.Context(), []manager.Target{alphaAt(second.Endpoints())}))
		}
		require.Equal(t, []uint64{70, 30}, seen)
	}, oneMember)
}

// A restore from a backup undoes the checkpoint 9. The restore also raises the revision, and the checkpoint 2 is written before the manager
// reconnects. A wait for a checkpoint above 5 must then not return the undone 9.
func TestWaitReturnsNoCheckpointThatRestoreUndid(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put(checkpointKey, encode(1))
		etcd.Inject(fault.Backup(etcd.Cluster()))
		etcd.Put(checkpointKey, encode(9))
		m := startManager(t, tidb.Config{}, alphaAt(etcd.Endpoints()))
		time.Sleep(time.Second)

		heal := etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
		etcd.Inject(fault.RestoreBumped(etcd.Cluster()))
		etcd.Put(checkpointKey, encode(2))
		heal()
		time.Sleep(30 * time.Second)
		next, err := m.WaitCheckpointAdvance(forAMinute(t), "alpha", "backup", 5)
		require.ErrorIs(t, err, context.DeadlineExceeded, "it returned %d", next)
		require.Equal(t, uint64(2), view(t, m, "alpha").Checkpoints["backup"])
	}, oneMember)
}

func TestTopologyWithoutPermissionForCheckpoints(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		putServer(etcd, "a:1")
		followers := etcd.Cluster().Followers()
		admin := etcd.Client()
		check := func(_ any, err error) { require.NoError(t, err) }
		for _, user := range []string{"root", "reader"} {
			check(admin.RoleAdd(t.Context(), user))
			check(admin.UserAdd(t.Context(), user, "test"))
			check(admin.UserGrantRole(t.Context(), user, user))
		}
		end := clientv3.GetPrefixRangeEnd(topologyPrefix)
		check(admin.RoleGrantPermission(t.Context(), "reader", topologyPrefix, end, clientv3.PermissionType(clientv3.PermRead)))
		check(admin.AuthEnable(t.Context()))

		m := startManager(t, tidb.Config{})
		for _, member := range followers {
			target := manager.Target{Cluster: "alpha", Endpoints: etcd.Endpoints(member), Username: "reader", Password: "test"}
			require.NoError(t, m.Apply(t.Context(), []manager.Target{target}))
			time.Sleep(15 * time.Second)

			backends, err := m.Topology()
			require.NoError(t, err)
			require.Equal(t, map[string]tidb.Backend{"alpha/a:1": {Cluster: "alpha", Address: "a:1"}}, backends)
			require.Nil(t, view(t, m, "alpha").Pending)
		}
	})
}
