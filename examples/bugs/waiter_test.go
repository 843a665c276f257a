package bugs_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// Without the cancellation, the watcher never returns once the write is refused.
func TestCancelledWaiterReturns(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		etcd.Race(func() {
			<-client.Watch(ctx, "/ready", clientv3.WithRev(1))
		}, func() {
			if _, err := client.Put(ctx, "/ready", "yes"); err != nil {
				cancel() // only after an error, or it would hide a missed update
			}
		})

		require.Equal(t, etcd.Faulted(), ctx.Err() != nil, "only a fault cancels the waiter")
	})
}
