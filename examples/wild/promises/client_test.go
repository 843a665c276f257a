package promises

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// One caller waits for a mutex while Explore holds back the other caller's requests. Holding them back must not use up their deadline of 50
// ms.
func TestSharedClientUnderMutexCountsOnce(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		var mu sync.Mutex
		incrementTwice(t, etcd, "/counter", func() error {
			mu.Lock()
			defer mu.Unlock()
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()

			response, err := client.Get(ctx, "/counter")
			if err != nil {
				return err
			}
			require.Len(t, response.Kvs, 1)

			_, err = client.Put(ctx, "/counter", successor(t, string(response.Kvs[0].Value)))
			return err
		})
	})
}
