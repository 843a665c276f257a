package failover_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// compactPastWatches writes an unwatched key three times and then compacts. Afterwards, a watch that resumes at its last event fails with
// ErrCompacted.
func compactPastWatches(etcd *etcdtest.Cluster) {
	for range 3 {
		etcd.Put("/other", "x")
	}
	etcd.Inject(fault.Compact(etcd.Cluster()))
}

func TestQuietWatchesMoveAfterCompaction(t *testing.T) {
	testutil.Long(t)
	for name, f := range memberFaults {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				bad := etcd.Leader()
				c := open(t, etcd.Config(bad))
				var watches []clientv3.WatchChan
				for range 40 {
					watches = append(watches, clientv3.NewWatcher(c.Client).Watch(t.Context(), key))
				}
				c.SetEndpoints(etcd.Endpoints()...)
				compactPastWatches(etcd)
				time.Sleep(2 * time.Second)

				f.hit(etcd, bad)
				began := time.Now()
				etcd.Put("/other", "x")
				etcd.Put(key, "x")
				for _, watch := range watches {
					bookmark := <-watch
					require.True(t, bookmark.IsProgressNotify(), bookmark.Err())
					require.Len(t, (<-watch).Events, 1)
				}
				require.LessOrEqual(t, time.Since(began), promised)
			}, etcdtest.Options{Auth: true})
		})
	}
}

// etcd answers no progress request on a stream while one of the stream's watches starts after the current revision. Another watch on that
// stream must still survive a move to another member after a compaction.
func TestWatchFromNextRevisionSparesItsNeighbour(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		quiet := c.Watch(within(t, time.Minute), key)
		time.Sleep(2500 * time.Millisecond)
		compactPastWatches(etcd)
		read, err := c.Get(t.Context(), "/other")
		require.NoError(t, err)
		c.Watch(t.Context(), "/other", clientv3.WithRev(read.Header.Revision+1))
		time.Sleep(5 * time.Second)

		etcd.Inject(fault.Isolate(etcd.Watched()))
		bookmark := <-quiet
		require.NoError(t, bookmark.Err())
		requireDelivery(t, etcd, quiet, time.Second)
	})
}

func TestWatchWaitsForMemberThatDefragments(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 5 * time.Second} {
		t.Run(fmt.Sprint(interval), func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				c := open(t, etcd.Config(), interval)
				watch := c.Watch(t.Context(), key)
				time.Sleep(5 * interval / 2)

				compactPastWatches(etcd)
				writer := etcd.Instance(2).Client()
				time.AfterFunc(time.Millisecond, func() { _, _ = writer.Put(t.Context(), "/other", "x") })
				etcd.Inject(fault.Defragment(etcd.Watched(), 25*interval))
				time.Sleep(10 * interval)

				requireDelivery(t, etcd, watch, time.Second)
				require.Len(t, c.moves(), 1)
				require.EqualValues(t, 1, c.moves()[0].ContextMap()["waiting-watch-streams"])
			})
		})
	}
}

// The client loses contact with its member before the compacted revisions are written, so the watch may have missed an event. The watch
// waits 30 s for that member, and then moves to another member and fails with ErrCompacted.
func TestWaitEndsWithErrCompacted(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		watch := open(t, etcd.Config()).Watch(within(t, time.Minute), key)
		time.Sleep(2 * time.Second)
		etcd.Inject(fault.Blackhole(etcd.Watched()))
		began := time.Now()
		compactPastWatches(etcd)

		response := <-watch
		require.ErrorIs(t, response.Err(), rpctypes.ErrCompacted)
		require.InDelta(t, 31, time.Since(began).Seconds(), 1)
	})
}

func TestCallerGetsOnlyItsOwnProgress(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		watch := c.Watch(within(t, time.Minute), key)
		for range 5 {
			time.Sleep(3300 * time.Millisecond)
			require.NoError(t, c.RequestProgress(t.Context()))
			answer := <-watch
			require.True(t, answer.IsProgressNotify())
		}
		_, more := <-watch
		require.False(t, more)
	})
}

// Package failover must stop sending progress requests on a watch stream once the caller has called CloseSend. Otherwise gRPC would end the
// stream at the next such request.
func TestWatchOutlivesCloseSend(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		stream, err := pb.NewWatchClient(open(t, etcd.Config()).ActiveConnection()).Watch(t.Context())
		require.NoError(t, err)
		create := &pb.WatchCreateRequest{Key: []byte(key)}
		require.NoError(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
		_, err = stream.Recv()
		require.NoError(t, err)

		require.NoError(t, stream.CloseSend())
		time.Sleep(promised)
		etcd.Put(key, "x")
		response, err := stream.Recv()
		require.NoError(t, err)
		require.Len(t, response.Events, 1)
	})
}
