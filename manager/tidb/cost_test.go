package tidb_test

import (
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

const busyKey = topologyPrefix + "0/info"

// watchers lists the ways to watch topologyPrefix whose costs are compared. Each start function watches until the test ends, and returns a
// function that reports the latest revision of busyKey that the watcher has seen.
var watchers = []struct {
	name  string
	start func(testing.TB, *etcdtest.Cluster) func() int64
}{
	{"plain", watchPlainly},
	{"guard", watchWithGuard(guard.Options{})},
	{"manager", watchWithManager},
	{"tidb", watchWithTiDB},
}

func watchPlainly(t testing.TB, etcd *etcdtest.Cluster) func() int64 {
	var seen atomic.Int64
	responses := etcd.Client().Watch(t.Context(), topologyPrefix, clientv3.WithPrefix())
	go func() {
		for response := range responses {
			seen.Store(response.Header.Revision)
		}
	}()
	return seen.Load
}

func watchWithGuard(options guard.Options) func(testing.TB, *etcdtest.Cluster) func() int64 {
	return func(t testing.TB, etcd *etcdtest.Cluster) func() int64 {
		c, err := guard.Open(guard.Config{Endpoints: etcd.Endpoints(), Options: options})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		w := c.WatchChanges(topologyPrefix, nil)
		return func() int64 { return w.Snapshot().Values[busyKey].ModRevision }
	}
}

func watchWithManager(t testing.TB, etcd *etcdtest.Cluster) func() int64 {
	m, err := manager.New(manager.Config{Prefixes: []string{topologyPrefix}})
	require.NoError(t, err)
	return manage(t, m, etcd)
}

func watchWithTiDB(t testing.TB, etcd *etcdtest.Cluster) func() int64 {
	m, err := tidb.New(tidb.Config{})
	require.NoError(t, err)
	return manage(t, m.Manager, etcd)
}

func manage(t testing.TB, m *manager.Manager, etcd *etcdtest.Cluster) func() int64 {
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	require.NoError(t, m.Apply(t.Context(), []manager.Target{alphaAt(etcd.Endpoints())}))
	return func() int64 {
		v, _ := m.View("alpha")
		return v.Prefixes[topologyPrefix].Values[busyKey].ModRevision
	}
}

// fillTopology writes the given number of keys under topologyPrefix, two for each TiDB server. The number must be a multiple of 100.
func fillTopology(t testing.TB, client *clientv3.Client, keys int) {
	for batch := range keys / 100 {
		var puts []clientv3.Op
		for i := range 50 {
			server := fmt.Sprint(topologyPrefix, batch*50+i)
			puts = append(puts, clientv3.OpPut(server+"/info", "{}"), clientv3.OpPut(server+"/ttl", "1"))
		}
		_, err := client.Txn(t.Context()).Then(puts...).Commit()
		require.NoError(t, err)
	}
}

// updateBusyKey writes busyKey n times, and waits until a watcher has seen the last write.
func updateBusyKey(t testing.TB, client *clientv3.Client, n int, seen func() int64) {
	var last int64
	for i := range n {
		resp, err := client.Put(t.Context(), busyKey, fmt.Sprintf(`{"start_timestamp":%d}`, i))
		require.NoError(t, err)
		last = resp.Header.Revision
	}
	require.Eventually(t, func() bool { return seen() >= last }, time.Minute, 10*time.Millisecond)
}

// BenchmarkUpdate measures the cost of one write to a watched prefix of 100,000 keys, while nobody reads the view. The figures include the
// writing client and the three etcd members.
// A write allocated 64 kB with a plain watch, 94 kB with guard or manager, and 103 kB with this package. None took more than 1.3 times as
// long as the plain watch (etcd 3.7.4, two busy cores):
//
//	go test ./manager/tidb -run '^$' -bench Update -benchtime 2000x
func BenchmarkUpdate(b *testing.B) {
	etcd := etcdtest.Start(b)
	client := etcd.Client(etcd.Leader())
	fillTopology(b, client, 100_000)
	for _, w := range watchers {
		b.Run(w.name, func(b *testing.B) {
			seen := w.start(b, etcd)
			updateBusyKey(b, client, 1, seen)
			b.ReportAllocs()
			b.ResetTimer()
			updateBusyKey(b, client, b.N, seen)
		})
	}
}

// No kind of watcher may copy all 3000 keys for each update. The test adds the watchers one by one, and finally one whose callbacks are
// blocked. Each may add to an update's allocations less than twice what a plain watch needs, which one copy of the keys would exceed.
func TestUpdatesCopyNoKeys(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client(etcd.Leader())
		fillTopology(t, client, 3000)
		seen := watchPlainly(t, etcd)
		// allocated returns the median number of bytes that one update allocates. The median leaves out the occasional allocations for
		// probes and for refilling buffer pools.
		allocated := func() uint64 {
			time.Sleep(2 * time.Second)
			samples := make([]uint64, 21)
			for i := range samples {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				updateBusyKey(t, client, 1, seen)
				time.Sleep(time.Millisecond)
				runtime.ReadMemStats(&after)
				samples[i] = after.TotalAlloc - before.TotalAlloc
			}
			slices.Sort(samples)
			return samples[len(samples)/2]
		}
		plain := allocated()
		total := plain
		requireCheap := func(name string) {
			limit := total + 2*plain
			total = allocated()
			require.Less(t, total, limit, name)
		}

		for _, w := range watchers[1:] {
			w.start(t, etcd)
			requireCheap(w.name)
		}
		startManager(t, tidb.Config{
			Manager:  manager.Config{OnChange: func(string, manager.View) { <-t.Context().Done() }},
			OnChange: func(string, tidb.View) { <-t.Context().Done() },
		}, alphaAt(etcd.Endpoints()))
		requireCheap("blocked")
	})
}
