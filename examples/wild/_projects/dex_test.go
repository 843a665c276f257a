package etcd_test

import (
	"log/slog"
	"testing"

	"github.com/dexidp/dex/storage"
	dex "github.com/dexidp/dex/storage/etcd"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestDeletedClientStaysDeleted(t *testing.T) {
	rename := func(c storage.Client) (storage.Client, error) {
		c.Name = "renamed"
		return c, nil
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := dex.Etcd{Endpoints: etcd.Endpoints()}
		store, err := config.Open(slog.Default())
		require.NoError(t, err)
		defer store.Close()
		require.NoError(t, store.CreateClient(t.Context(), storage.Client{ID: "shop"}))

		etcd.Race(func() { _ = store.UpdateClient(t.Context(), "shop", rename) }, func() { err = store.DeleteClient(t.Context(), "shop") })
		require.NoError(t, err)
		require.Empty(t, etcd.List("client/"))
	}, etcdtest.Options{NoFaults: true, Strict: true})
}
