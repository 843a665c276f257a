package guard_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

func numberedService(n int) string { return fmt.Sprintf("%s%05d", servicePrefix, n) }

func putNumberedServices(t *testing.T, client *clientv3.Client, count int) {
	var puts []clientv3.Op
	for n := range count {
		puts = append(puts, clientv3.OpPut(numberedService(n), "old"))
	}
	for batch := range slices.Chunk(puts, 100) {
		_, err := client.Txn(t.Context()).Then(batch...).Commit()
		require.NoError(t, err)
	}
}

// openWithPageHook opens a client that calls hook with each page of a snapshot, before processing it.
func openWithPageHook(t *testing.T, etcd *etcdtest.Cluster, hook func(context.Context, *pb.RangeResponse)) *guard.Client {
	intercept := func(
		ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		err := invoke(ctx, method, req, reply, cc, opts...)
		read, _ := req.(*pb.RangeRequest)
		if isPage := len(read.GetRangeEnd()) > 0; isPage && err == nil {
			hook(ctx, reply.(*pb.RangeResponse))
			return ctx.Err()
		}
		return err
	}
	c, err := guard.Open(guard.Config{
		Endpoints:   etcd.Endpoints(),
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)},
	})
	require.NoError(t, err)
	return c
}

func TestPagesShrinkToFitSlowLink(t *testing.T) {
	const keys = 3000
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		putNumberedServices(t, etcd.Client(), keys)

		for _, firstLarge := range []int{0, 1500} {
			c := openWithPageHook(t, etcd, func(ctx context.Context, page *pb.RangeResponse) {
				for _, kv := range page.Kvs {
					if string(kv.Key) >= numberedService(firstLarge) {
						guard.Pause(ctx, 7*time.Millisecond)
					}
				}
			})
			w := watchSnapshots(c, servicePrefix, func(s guard.Snapshot) { assert.Equal(t, keys, len(s.Values)) })

			// The simulated link takes 7 ms for each large value, so the 3000 keys need up to 21 s.
			time.Sleep(30 * time.Second)
			assert.Equal(t, keys, len(w.Snapshot().Values), "large values from key %d on", firstLarge)
			require.NoError(t, c.Close())
		}
	}, etcdtest.Options{Members: 1})
}

func TestSlowSnapshotIsUnhealthyUntilProbed(t *testing.T) {
	// A watch counts as unhealthy once its keys have gone unconfirmed for the probe interval of 1 s plus the idle timeout of 10 s.
	const limit = 11 * time.Second
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		putNumberedServices(t, etcd.Client(), 2000)
		c := openWithPageHook(t, etcd, func(ctx context.Context, page *pb.RangeResponse) {
			guard.Pause(ctx, time.Duration(len(page.Kvs))*7*time.Millisecond)
		})
		defer c.Close()

		var oldSnapshots atomic.Int64
		w := watchSnapshots(c, servicePrefix, func(s guard.Snapshot) {
			if age := time.Since(s.Proven); s.Endpoint != "" && age > limit {
				oldSnapshots.Add(1)
				assert.False(t, s.Healthy, "the keys are %v old", age)
			}
		})

		// Reading the snapshot takes 16 s of virtual time. The rest of the wait lets probes confirm the keys.
		time.Sleep(30 * time.Second)
		require.Positive(t, oldSnapshots.Load())
		require.True(t, w.Snapshot().Healthy)
	}, etcdtest.Options{Members: 1})
}

func TestPagesGrowAgainAfterStalls(t *testing.T) {
	const keys = 1000
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		putNumberedServices(t, etcd.Client(), keys)

		var pages atomic.Int64
		c := openWithPageHook(t, etcd, func(ctx context.Context, _ *pb.RangeResponse) {
			if page := pages.Add(1); page <= 4 || page == 6 {
				<-ctx.Done()
			}
		})
		defer c.Close()
		w := c.WatchChanges(servicePrefix, nil)

		time.Sleep(30 * time.Second)
		require.Equal(t, keys, len(w.Snapshot().Values))
		require.Less(t, pages.Load(), int64(20))
	}, etcdtest.Options{Members: 1})
}

func TestPagesShareOneRevision(t *testing.T) {
	const keys = 1100
	for name, compact := range map[string]bool{
		"shows no mix of old and new values after a write between two pages":          false,
		"starts over and shows no mix of values after a compaction between two pages": true,
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := etcd.Client()
				putNumberedServices(t, client, keys)
				first := numberedService(0)
				last := numberedService(keys - 1)

				c := openWithPageHook(t, etcd, func(ctx context.Context, _ *pb.RangeResponse) { guard.Pause(ctx, time.Second) })
				defer c.Close()
				w := watchSnapshots(c, servicePrefix, func(s guard.Snapshot) {
					assert.Equal(t, s.Values[first].Value, s.Values[last].Value)
				})

				time.Sleep(time.Second / 2)
				written, err := client.Txn(t.Context()).Then(clientv3.OpPut(first, "new"), clientv3.OpPut(last, "new")).Commit()
				require.NoError(t, err)
				if compact {
					_, err = client.Compact(t.Context(), written.Header.Revision)
					require.NoError(t, err)
				}

				time.Sleep(5 * time.Second)
				s := w.Snapshot()
				require.Equal(t, keys, len(s.Values))
				require.Equal(t, "new", s.Values[last].Value)
				require.Equal(t, compact, s.Err != nil, s.Err)
			}, etcdtest.Options{Members: 1})
		})
	}
}

// etcd ignores progress requests on a stream until a new watch on that stream has caught up. A watch needs progress responses
// to pass its probes, so opening another watch must not make it look stale and move to another member.
func TestOpeningAWatchMovesNoOther(t *testing.T) {
	testutil.Long(t)
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		for i := range 150 {
			etcd.Put(fmt.Sprint(servicePrefix, i), "v")
		}
		var stats guard.Stats
		client, err := guard.Open(guard.Config{Endpoints: etcd.Endpoints(), Stats: &stats})
		require.NoError(t, err)
		defer client.Close()
		client.WatchChanges(servicePrefix, nil)

		// The test writes every 25 ms, so each new watch starts behind the current revision. A watch is opened every 1025 ms and a probe is
		// sent every 1000 ms, so the 40 watches start at 40 different offsets from a probe.
		const step, stepsPerWatch = 25 * time.Millisecond, 41
		for i := range 40 * stepsPerWatch {
			if i%stepsPerWatch == 0 {
				client.WatchChanges(fmt.Sprintf("/opened/%d/", i), nil)
			}
			etcd.Put("/elsewhere", "v")
			time.Sleep(step)
		}
		require.Zero(t, stats.Counts().Reattaches[guard.ReasonStale])
	})
}
