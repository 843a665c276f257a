package cache_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/cache/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestGetAfterUnrelatedWrite(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c, err := cache.New(etcd.Client(), "/cached/")
		require.NoError(t, err)
		defer c.Close()
		require.NoError(t, c.WaitReady(t.Context()))
		etcd.Put("/cached/key", "1")

		for _, writes := range []int{0, 3, 2, 1} {
			for range writes {
				etcd.Put("/other", "")
			}
			_, err := c.Get(t.Context(), "/cached/key")
			require.NoError(t, err, "writes outside the prefix: %d", writes)
		}
	}, etcdtest.Options{Members: 1})
}
