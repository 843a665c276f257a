package promises

import (
	"errors"
	"strings"
	"testing"

	"github.com/kvtools/etcdv3"
	"github.com/kvtools/valkeyrie/store"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestValkeyrieAtomicPutCountsOnce(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		address := strings.TrimPrefix(etcd.Endpoints()[0], "http://")
		kv, err := etcdv3.New(t.Context(), []string{address}, nil)
		require.NoError(t, err)
		defer kv.Close()

		incrementTwice(t, etcd, "counter", func() error {
			for {
				current, err := kv.Get(t.Context(), "counter", nil)
				if err != nil {
					return err
				}

				next := successor(t, string(current.Value))
				_, _, err = kv.AtomicPut(t.Context(), "counter", []byte(next), current, nil)
				if !errors.Is(err, store.ErrKeyModified) {
					return err
				}
			}
		})
	})
}
