package etcd_test

import (
	"sync/atomic"
	"testing"
	"time"

	kratos "github.com/go-kratos/kratos/contrib/registry/etcd/v3"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestWatcherReportsEachChange(t *testing.T) {
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		watcher, err := kratos.New(etcd.Client()).Watch(t.Context(), "shop")
		if err != nil {
			require.True(t, etcd.Faulted(), err)
			return
		}

		var count atomic.Int64
		go func() { // This loop retries after an error, as Kratos' gRPC resolver does.
			for t.Context().Err() == nil {
				instances, err := watcher.Next()
				if err != nil {
					time.Sleep(time.Second)
					continue
				}
				count.Store(int64(len(instances)))
			}
		}()
		time.Sleep(time.Second)
		etcd.Put("/microservices/shop/1", `{"id": "1", "name": "shop"}`)
		etcd.Eventually(5*time.Minute, func() bool { return count.Load() == 1 })
	})
}
