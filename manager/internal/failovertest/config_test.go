package failover_test

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/goroutine"
	"github.com/stormwatch/stormwatch/manager/failover"
)

func TestFailoverWithOtherSettings(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *clientv3.Config){
		"server-name": func(_ *testing.T, c *clientv3.Config) {
			c.TLS.ServerName, _, _ = net.SplitHostPort(hostPort(c.Endpoints[0]))
		},
		"leaves an isolated member if AutoSyncInterval finds the other members": func(_ *testing.T, c *clientv3.Config) {
			c.Endpoints = c.Endpoints[:1]
			c.AutoSyncInterval = time.Second
		},
		"leaves an isolated member if AutoSyncInterval replaces a load balancer's address": func(t *testing.T, c *clientv3.Config) {
			behindBalancer(t, c)
			c.AutoSyncInterval = time.Second
		},
		"leaves an isolated member if each endpoint is listed twice": func(_ *testing.T, c *clientv3.Config) {
			c.Endpoints = append(c.Endpoints, c.Endpoints...)
		},
		"leaves an isolated member if Protect is applied twice": func(_ *testing.T, c *clientv3.Config) { *c = failover.Protect(*c) },
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				config := etcd.Config()
				change(t, &config)
				watch := open(t, config).Watch(t.Context(), key)
				time.Sleep(10 * time.Second)

				etcd.Inject(fault.Isolate(etcd.Watched()))
				requireDelivery(t, etcd, watch, promised)
			}, etcdtest.Options{TLS: name == "server-name"})
		})
	}
}

func TestClientsShareConfig(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, alpha *etcdtest.Cluster) {
		beta := alpha.StartAnother("beta")
		config := failover.Protect(alpha.Config())
		first := newClient(t, config)
		first.Watch(t.Context(), key)
		config.Endpoints = beta.Endpoints()
		watch := newClient(t, config).Watch(t.Context(), key)
		time.Sleep(5 * time.Second)
		require.NoError(t, first.Close())

		beta.Inject(fault.Isolate(beta.Watched()))
		requireDelivery(t, beta, watch, promised)
	})
}

func TestLearnerIsLeft(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		watch := c.Watch(t.Context(), key)
		etcd.Inject(fault.AddLearner(etcd.Cluster()))
		list, err := c.MemberList(t.Context())
		require.NoError(t, err)
		learner := slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.IsLearner })
		c.SetEndpoints(append(etcd.Endpoints(), list.Members[learner].ClientURLs[0])...)
		time.Sleep(time.Minute)
		require.Len(t, c.moves(), 1)

		etcd.Inject(fault.Isolate(etcd.Watched()))
		requireDelivery(t, etcd, watch, promised)
	})
}

func TestProbesThatNeverWorkAreLoggedOnce(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		early := open(t, etcd.Config())
		early.Watch(t.Context(), key)
		time.Sleep(2 * time.Second)
		for _, m := range etcd.Cluster().Members() {
			etcd.Inject(fault.Isolate(m))
		}
		late := open(t, etcd.Config())
		late.Watch(t.Context(), key)
		time.Sleep(2 * time.Minute)

		const warning = "no etcd member has answered a probe"
		require.Zero(t, early.log.FilterMessageSnippet(warning).Len())
		require.Equal(t, 1, late.log.FilterMessageSnippet(warning).Len())
	})
}

func TestMoveIsLoggedThroughLogConfig(t *testing.T) {
	file := filepath.Join(t.TempDir(), "log")
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		logConfig := zap.NewProductionConfig()
		logConfig.OutputPaths = []string{file}
		config := clientv3.Config{Endpoints: etcd.Endpoints(), LogConfig: &logConfig}
		watch := newClient(t, failover.Protect(config)).Watch(t.Context(), key)

		bad := etcd.Watched()
		etcd.Inject(fault.Isolate(bad))
		requireDelivery(t, etcd, watch, promised)
		time.Sleep(time.Minute)

		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(text), "\n"), string(text))
		require.Contains(t, string(text), `"endpoint":"`+hostPort(etcd.Endpoints(bad)[0]))
		require.Contains(t, string(text), `"moved-calls":1`)
	})
}

func TestClientWakesFromIdle(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config()
		config.DialOptions = []grpc.DialOption{grpc.WithIdleTimeout(5 * time.Second)}
		c := open(t, config)
		etcd.Inject(fault.Isolate(etcd.Cluster().Followers()[0]))
		for range 6 {
			_, err := c.Get(within(t, promised), key)
			require.NoError(t, err)
			time.Sleep(12 * time.Second)
			require.Zero(t, goroutinesOfFailover())
		}
	})
}

func TestCloseEndsProbes(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config()
		dials := behindBalancer(t, &config)
		c := open(t, config)
		c.Watch(t.Context(), key)
		for _, m := range etcd.Cluster().Members() {
			etcd.Inject(fault.Isolate(m))
		}
		time.Sleep(promised)
		require.NotZero(t, goroutinesOfFailover())

		require.NoError(t, c.Close())
		require.Zero(t, goroutinesOfFailover())
		before := dials.Load()
		time.Sleep(time.Minute)
		require.Equal(t, before, dials.Load())
	})
}

func goroutinesOfFailover() (count int) {
	synctest.Wait()
	for _, g := range goroutine.InBubble(goroutine.Current().Bubble) {
		if strings.Contains(g.Creator.Function, "/manager/failover.") {
			count++
		}
	}
	return count
}
