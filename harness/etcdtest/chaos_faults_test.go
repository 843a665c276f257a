package etcdtest_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/internal/model/chaosfault"
)

// effect is a body that reports whether it has seen what a fault should do.
type effect = func(context.Context, *etcdtest.Cluster, *clientv3.Client) bool

func leasedKey(ctx context.Context, client *clientv3.Client) clientv3.LeaseID {
	lease := must(client.Grant(ctx, 10)).ID
	must(client.Put(ctx, "/k", "v", clientv3.WithLease(lease)))
	return lease
}

var effects = map[string]effect{
	"lost": func(ctx context.Context, _ *etcdtest.Cluster, client *clientv3.Client) bool {
		_, err := client.RoleAdd(ctx, "shop")
		return err != nil && len(must(client.RoleList(ctx)).Roles) == 1
	},
	"refused": func(ctx context.Context, _ *etcdtest.Cluster, client *clientv3.Client) bool {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := client.Get(ctx, "/k")
		return ctx.Err() != nil && errors.Is(err, context.DeadlineExceeded)
	},
	"broken": func(ctx context.Context, etcd *etcdtest.Cluster, client *clientv3.Client) bool {
		_, err := client.Put(ctx, "/k", "v")
		return status.Code(err) == codes.Unavailable && etcd.Get("/k") == "v"
	},
	"overtaken": func(ctx context.Context, etcd *etcdtest.Cluster, client *clientv3.Client) bool {
		_, _ = client.Put(ctx, "/k", "old")
		time.Sleep(time.Second)
		_, err := client.Put(ctx, "/k", "new")
		return err == nil && etcd.Get("/k") == "old"
	},
	"refusing": func(ctx context.Context, etcd *etcdtest.Cluster, client *clientv3.Client) bool {
		_, _ = client.Put(ctx, "/k", "v")
		time.Sleep(19 * time.Second)
		must(client.Get(ctx, "/k"))
		must(etcd.DirectClient().Put(ctx, "/k", "v"))
		_, err := client.Put(ctx, "/k", "v")
		return errors.Is(err, rpctypes.ErrTooManyRequests)
	},
	"late-renewal": func(ctx context.Context, _ *etcdtest.Cluster, client *clientv3.Client) bool {
		lease := leasedKey(ctx, client)
		must(client.KeepAliveOnce(ctx, lease))
		return must(client.KeepAliveOnce(ctx, lease)).TTL-must(client.TimeToLive(ctx, lease)).TTL >= 4
	},
	"restart": func(ctx context.Context, etcd *etcdtest.Cluster, client *clientv3.Client) bool {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		for range must(client.KeepAlive(ctx, leasedKey(ctx, client))) {
		}
		survived := ctx.Err() == nil && must(client.Get(ctx, "/k")).Count == 1
		etcd.Eventually(11*time.Second, func() bool { return etcd.Get("/k") == "" })
		return survived
	},
	"keys-deleted": func(ctx context.Context, etcd *etcdtest.Cluster, client *clientv3.Client) bool {
		must(client.KeepAliveOnce(ctx, leasedKey(ctx, client)))
		return etcd.Get("/k") == ""
	},
	"progress": func(ctx context.Context, etcd *etcdtest.Cluster, client *clientv3.Client) bool {
		plain := client.Watch(ctx, "/k")
		notified := client.Watch(ctx, "/k", clientv3.WithProgressNotify())
		etcd.Put("/other", "v")
		return len(plain) == 0 && len(notified) == 1 && new(<-notified).IsProgressNotify()
	},
	"hung-member": func(ctx context.Context, etcd *etcdtest.Cluster, _ *clientv3.Client) bool {
		client := etcd.Client(etcd.Leader())
		must(client.Get(ctx, "/k", clientv3.WithSerializable()))
		etcd.Put("/k", "v")
		time.Sleep(time.Second)
		return must(client.Get(ctx, "/k", clientv3.WithSerializable())).Count == 0
	},
}

func TestEachFaultHasItsEffect(t *testing.T) {
	for kind, hasEffect := range effects {
		t.Run(kind, func(t *testing.T) {
			options := only(kind, 3)
			if kind == "hung-member" {
				options.Members = 3
			}
			var seen []bool
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				seen = append(seen, hasEffect(t.Context(), etcd, etcd.Client()))
			}, options)
			require.False(t, seen[0], "in the healthy run")
			require.Contains(t, seen, true)
		})
	}
}

func TestExploreHasTheSameEffects(t *testing.T) {
	for _, kind := range []string{"refused", "lost"} {
		seen := false
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Race(func() {
				if effects[kind](t.Context(), etcd, etcd.Client()) {
					seen = true
				}
			})
		})
		require.True(t, seen, kind)
	}
}

func TestRefusedReadUnderAMutexSkipsNoRun(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var mu sync.Mutex
		client := etcd.Client()
		read := func() {
			mu.Lock()
			defer mu.Unlock()
			effects["refused"](t.Context(), etcd, client)
		}
		etcd.Race(read, read)
	}, etcdtest.Options{Strict: true})
}

func TestEachFaultIsDescribed(t *testing.T) {
	var described []string
	for _, group := range chaosfault.Groups {
		for _, f := range group.Faults {
			described = append(described, f.Name)
		}
	}
	require.ElementsMatch(t, chaos.KindNames(), described)
}
