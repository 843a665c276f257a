package promises

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/leasing"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func newLeasingKV(t *testing.T, etcd *etcdtest.Cluster) clientv3.KV {
	t.Helper()
	kv, closeKV, err := leasing.NewKV(etcd.Client(), "/owners")
	require.NoError(t, err)
	t.Cleanup(closeKV)
	return kv
}

// The documentation of etcd's package leasing promises: "If another leasing client writes to a leased key, then the owner relinquishes its
// exclusive access."
func TestLeasingReaderYieldsToWriter(t *testing.T) {
	if failsInChild(t, `1  A .*FAULT: response lost`, `caller B has not returned`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/limit", "17")
		reader := newLeasingKV(t, etcd)
		writer := newLeasingKV(t, etcd)

		race(t, etcd, func() error {
			_, err := reader.Get(t.Context(), "/limit")
			return err
		}, func() error {
			_, err := writer.Put(t.Context(), "/limit", "18")
			return err
		})
	})
}
