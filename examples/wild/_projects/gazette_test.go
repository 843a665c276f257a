package keyspace_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.gazette.dev/core/keyspace"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestWatchUpdatesOrFails(t *testing.T) {
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		keys := keyspace.NewKeySpace("/shards", func(kv *mvccpb.KeyValue) (any, error) { return kv.Value, nil })
		if err := keys.Load(t.Context(), client, 0); err != nil {
			require.True(t, etcd.Faulted(), err)
			return
		}

		var failed atomic.Bool
		go func() { failed.Store(keys.Watch(t.Context(), client) != nil) }()
		etcd.Put("/shards/key", "1")
		etcd.Eventually(5*time.Minute, func() bool {
			keys.Mu.RLock()
			defer keys.Mu.RUnlock()
			return len(keys.KeyValues) == 1 || failed.Load()
		})
		require.True(t, etcd.Faulted() || !failed.Load(), "only a fault may end the watch")
	})
}
