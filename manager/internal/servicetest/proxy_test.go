package service_test

import (
	"context"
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

// behindProxy starts etcd's gRPC proxy, and returns its target.
func behindProxy(t *testing.T, etcd *etcdtest.Cluster) manager.Target {
	upstream := etcd.Client()
	upstream.ActiveConnection().Connect() // to all members, before the first request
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

// The connection to the proxy outlasts the restore, and the cluster passes its old revision before the proxy is back.
func TestProbeFindsRestoreBehindProxy(t *testing.T) {
	nothing := func(*etcdtest.Cluster) {}
	write := func(key, value string) func(*etcdtest.Cluster) {
		return func(etcd *etcdtest.Cluster) { etcd.Put(key, value) }
	}
	for name, test := range map[string]struct{ undone, first, last func(*etcdtest.Cluster) }{
		"an undone write":            {write(key, "undone"), nothing, nothing},
		"and then an event":          {write(key, "undone"), nothing, write(prefix+"other", "new")},
		"the same revision again":    {write(key, "undone"), write(key, "new"), nothing},
		"an undone deletion":         {func(etcd *etcdtest.Cluster) { etcd.Delete(key) }, nothing, nothing},
		"a write at a used revision": {write("/elsewhere", ""), write(key, "new"), nothing},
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

// Every third request times out.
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

// The proxy reports no progress, and each probe sees a later write outside the prefix.
func TestEventsProveManyKeysBehindProxy(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		putMany(t, etcd, 200)
		s := start(t, behindProxy(t, etcd))
		for range 40 {
			time.Sleep(700 * time.Millisecond)
			etcd.Put(key, "")
			etcd.Put("/elsewhere", "")
			require.Less(t, time.Since(s.view().Proven()), 3*time.Second)
		}
	}, oneMember)
}
