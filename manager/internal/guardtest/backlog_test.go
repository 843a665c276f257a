package guard_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager/guard"
)

// A hedged watch reads from two members. While one reader is inside the slow callback, the other keeps queueing changes. Close must merge
// the queued changes, and not wait for one callback for each.
func TestHedgedCloseCombinesItsBacklog(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c, err := guard.Open(guard.Config{Endpoints: etcd.Endpoints(), Options: guard.Options{Hedged: true}})
		require.NoError(t, err)
		const call = 300 * time.Millisecond
		var last guard.Snapshot
		c.Watch("/queue/", func(s guard.Snapshot) {
			time.Sleep(call)
			last = s
		})
		time.Sleep(5 * time.Second)
		for i := range 40 {
			etcd.Put(fmt.Sprint("/queue/", i), "x")
			time.Sleep(20 * time.Millisecond)
		}

		begun := time.Now()
		require.NoError(t, c.Close())
		require.Less(t, time.Since(begun), 3*call)
		require.Len(t, last.Values, 40)
		require.False(t, last.Healthy)
	})
}
