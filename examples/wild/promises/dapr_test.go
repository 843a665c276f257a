package promises

import (
	"errors"
	"testing"

	"github.com/dapr/components-contrib/state"
	dapretcd "github.com/dapr/components-contrib/state/etcd"
	"github.com/dapr/kit/logger"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// Dapr's etcd state store lists ETags among its features, so a write with an outdated ETag must fail.
func TestDaprRejectsOutdatedETag(t *testing.T) {
	if failsInChild(t, `a successful increment was lost`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var config state.Metadata
		config.Properties = map[string]string{"endpoints": etcd.Endpoints()[0], "keyPrefixPath": "/dapr"}
		store := dapretcd.NewEtcdStateStoreV1(logger.NewLogger("store"))
		require.NoError(t, store.Init(t.Context(), config))
		defer store.Close()
		require.Contains(t, store.Features(), state.FeatureETag)

		incrementTwice(t, etcd, "/dapr/counter", func() error {
			for {
				current, err := store.Get(t.Context(), &state.GetRequest{Key: "counter"})
				if err != nil {
					return err
				}

				next := successor(t, string(current.Data))
				err = store.Set(t.Context(), &state.SetRequest{Key: "counter", Value: []byte(next), ETag: current.ETag})
				if _, conflict := errors.AsType[*state.ETagError](err); !conflict {
					return err
				}
			}
		})
	}, etcdtest.Options{NoFaults: true})
}
