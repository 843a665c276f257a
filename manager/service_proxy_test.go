package manager_test

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/test/bufconn"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager"
)

// behindProxy starts etcd's gRPC proxy in front of the cluster, and returns a target whose only endpoint is the proxy.
func behindProxy(t *testing.T, etcd *etcdtest.Cluster) manager.Target {
	upstream := etcd.Client()
	// Make the proxy connect to all members before its first request.
	upstream.ActiveConnection().Connect()
	server := grpc.NewServer(grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second}))
	kv, _ := grpcproxy.NewKvProxy(upstream)
	pb.RegisterKVServer(server, kv)
	watch, _ := grpcproxy.NewWatchProxy(upstream.Ctx(), zap.NewNop(), upstream)
	pb.RegisterWatchServer(server, watch)
	lease, _ := grpcproxy.NewLeaseProxy(upstream.Ctx(), upstream)
	pb.RegisterLeaseServer(server, lease)
	members, _ := grpcproxy.NewClusterProxy(zap.NewNop(), upstream, "proxy", "")
	pb.RegisterClusterServer(server, members)

	listener := bufconn.Listen(1 << 16)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return dialedTarget(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }, "proxy")
}

// The manager's connection to the gRPC proxy stays open while the cluster is restored from a backup. The cluster passes its old revision
// before the proxy reaches it again. So neither a broken connection nor a lower revision reveals the restore, and a probe must find it.
func TestProbeFindsRestoreBehindProxy(t *testing.T) {
	nothing := func(*etcdtest.Cluster) {}
	write := func(key, value string) func(*etcdtest.Cluster) {
		return func(etcd *etcdtest.Cluster) { etcd.Put(key, value) }
	}
	for name, test := range map[string]struct{ undone, first, last func(*etcdtest.Cluster) }{
		"finds a restore that undoes a write of a watched key": {
			write(key, "undone"), nothing, nothing,
		},
		"finds a restore that undoes a write even if an event for another key follows": {
			write(key, "undone"), nothing, write(prefix+"other", "new"),
		},
		"finds a restore after which the undone revision holds another value of the same key": {
			write(key, "undone"), write(key, "new"), nothing,
		},
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				etcd.Put(key, "saved")
				etcd.Inject(fault.Backup(etcd.Cluster()))
				test.undone(etcd)
				s := start(t, behindProxy(t, etcd))
				time.Sleep(3 * time.Second)

				heal := etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 1))
				etcd.Inject(fault.Restore(etcd.Cluster()))
				test.first(etcd)
				for range 10 {
					etcd.Put("/elsewhere", "")
				}
				test.last(etcd)
				heal()

				time.Sleep(30 * time.Second)
				s.requireValue(etcd.Get(key))
				require.Equal(t, 1, s.view().History)
				require.NotEmpty(t, etcd.Get(ownKey))
			}, oneMember)
		})
	}
}

// The gRPC proxy sends every third request to the member whose disk hangs, where the request times out. The manager must still finish
// reading a snapshot of many pages.
func TestSnapshotLoadsBehindProxyWithHungMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		const keys = 10_000
		putMany(t, etcd, keys)
		target := behindProxy(t, etcd)
		etcd.Inject(fault.HangDisk(etcd.Leader()))
		etcd.Put("/elsewhere", "")

		s := start(t, target)
		begun := time.Now()
		for len(s.values()) < keys {
			time.Sleep(100 * time.Millisecond)
			require.Less(t, time.Since(begun), time.Minute)
		}
	})
}

// The gRPC proxy answers no progress requests, and each probe sees a revision after the last write to the watched prefix. The view must
// still count as recent and confirmed. Otherwise manager/tidb would call its backends stale, and a changed target would never take over.
func TestQuietPrefixBehindProxyIsProven(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		s := start(t, behindProxy(t, etcd))
		for range 40 {
			etcd.Put("/elsewhere", "")
			time.Sleep(700 * time.Millisecond)
			require.Less(t, time.Since(s.view().Proven()), 3*time.Second)
		}
		require.True(t, s.view().Prefixes[prefix].Confirmed)
	}, oneMember)
}

// The gRPC proxy answers serializable reads from its cache, which writes through other clients do not clear. Once a known write has been
// compacted, the manager checks the current state of its key, and an outdated answer must not look like a restore.
func TestProxyCacheIsNoRestore(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put(key, "first")
		s := start(t, behindProxy(t, etcd))
		direct := etcd.DirectClient()
		time.Sleep(5500 * time.Millisecond)

		for n := range 6 {
			etcd.Put(fmt.Sprint(prefix, n%2), fmt.Sprint(n))
			written, err := direct.Put(t.Context(), "/elsewhere", "")
			require.NoError(t, err)
			_, err = direct.Compact(t.Context(), written.Header.Revision)
			require.NoError(t, err)
			time.Sleep(10 * time.Second)
		}
		require.Zero(t, s.view().History)
		require.NoError(t, s.view().Err)
	}, oneMember)
}
