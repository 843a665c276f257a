package promises

import (
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/grafana/dskit/kv/codec"
	dskitetcd "github.com/grafana/dskit/kv/etcd"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// dskit documents that CAS swaps a value atomically, and "if that doesn't succeed will try again". So one call must apply its change only
// once.
func TestDskitCASAppliesOnce(t *testing.T) {
	if failsInChild(t, `CompareAndPut /counter +FAULT: response lost`, `an increment counted twice`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := dskitetcd.Config{Endpoints: etcd.Endpoints(), DialTimeout: 10 * time.Second, MaxRetries: 10} // the flags' defaults
		store, err := dskitetcd.New(config, codec.String{}, log.NewNopLogger())
		require.NoError(t, err)

		incrementTwice(t, etcd, "/counter", func() error {
			return store.CAS(t.Context(), "/counter", func(current any) (any, bool, error) {
				return successor(t, current.(string)), false, nil
			})
		})
	})
}
