package etcdtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// etcd catches up at most 512 watches at a time, and a watch stream buffers 128 responses. The test opens enough watches to exceed both
// limits.
func TestManyWatchesCatchUp(t *testing.T) {
	testutil.Long(t)
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		watchFromStart := func(count int) (watches []clientv3.WatchChan) {
			for range count {
				watches = append(watches, client.Watch(t.Context(), "/k", clientv3.WithRev(1)))
			}
			return watches
		}

		put, err := client.Put(t.Context(), "/k", "v")
		require.NoError(t, err)
		for _, watch := range watchFromStart(10_000) {
			require.Len(t, (<-watch).Events, 1)
		}

		_, err = client.Compact(t.Context(), put.Header.Revision)
		require.NoError(t, err)
		for _, watch := range watchFromStart(1000) {
			response := <-watch
			require.ErrorIs(t, response.Err(), rpctypes.ErrCompacted)
		}
	}, etcdtest.Options{Members: 1})
}
