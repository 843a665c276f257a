package promises

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestQueueDeliversAnItemAtMostOnce(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		queue := recipe.NewQueue(etcd.Client(), "/queue")
		items := []string{"first", "second"}
		for _, item := range items {
			require.NoError(t, queue.Enqueue(item))
			time.Sleep(time.Millisecond) // The queue uses the current time as an item's key, so two items need different times.
		}

		delivered := make(chan string, len(items))
		dequeue := func() error {
			item, err := queue.Dequeue()
			if err == nil {
				delivered <- item
			}
			return err
		}
		if race(t, etcd, dequeue, dequeue) == len(items) {
			require.ElementsMatch(t, items, []string{<-delivered, <-delivered})
		}
	})
}

func TestPriorityQueueStoresAnItemOnce(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		enqueue := func() error { return recipe.NewPriorityQueue(client, "/queue").Enqueue("job", 1) }
		succeeded := race(t, etcd, enqueue, enqueue)

		stored, err := client.Get(t.Context(), "/queue/", clientv3.WithPrefix())
		require.NoError(t, err)
		require.GreaterOrEqual(t, len(stored.Kvs), succeeded)
		require.LessOrEqual(t, len(stored.Kvs), 2)
	})
}

// Faults are off, because a caller at a barrier is right to wait forever if its partner's request has failed.
func TestDoubleBarrierWaitsForBoth(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var entering, leaving atomic.Int32
		newCaller := func() func() {
			barrier := recipe.NewDoubleBarrier(newSession(t, etcd), "/barrier", 2)
			return func() {
				entering.Add(1)
				require.NoError(t, barrier.Enter())
				require.EqualValues(t, 2, entering.Load(), "entered alone")

				leaving.Add(1)
				require.NoError(t, barrier.Leave())
				require.EqualValues(t, 2, leaving.Load(), "left alone")
			}
		}
		etcd.Race(newCaller(), newCaller())
	}, etcdtest.Options{NoFaults: true})
}
