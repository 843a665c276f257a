package failover_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager/failover"
)

// addRevisions writes an unwatched key count times, and returns the revision of the last write.
func addRevisions(t *testing.T, etcd *etcdtest.Cluster, count int) int64 {
	t.Helper()
	writer := etcd.DirectClient()
	var writes sync.WaitGroup
	for range count {
		writes.Go(func() {
			_, err := writer.Put(t.Context(), "/other", "x")
			assert.NoError(t, err)
		})
	}
	writes.Wait()

	last, err := writer.Get(t.Context(), "/other")
	require.NoError(t, err)
	return last.Header.Revision
}

// A watch that moves to another member must skip the revisions without events for it, even if there are only three. A few revisions can
// hold a lot of data, which the new member would otherwise have to read.
func TestQuietWatchSkipsEvenFewRevisions(t *testing.T) {
	testResumesAtCurrentRevision(t, func(t *testing.T, etcd *etcdtest.Cluster) int64 { return addRevisions(t, etcd, 3) })
}

func TestProgressOutlivesCompactionOfIdleCluster(t *testing.T) {
	testResumesAtCurrentRevision(t, func(t *testing.T, etcd *etcdtest.Cluster) int64 {
		current := addRevisions(t, etcd, 5)
		etcd.Inject(fault.Compact(etcd.Cluster()))
		return current
	})
}

// testResumesAtCurrentRevision opens a watch that gets no events, calls history, and freezes the watch's member. The watch must resume on
// another member at the cluster's current revision, which history returns.
func testResumesAtCurrentRevision(t *testing.T, history func(*testing.T, *etcdtest.Cluster) int64) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		follower := etcd.Cluster().Followers()[0]
		c := open(t, etcd.Config(follower))
		watch := c.Watch(within(t, time.Minute), key)
		c.SetEndpoints(etcd.Endpoints()...)
		current := history(t, etcd)
		time.Sleep(3 * time.Second)

		etcd.Inject(fault.Freeze(follower))
		bookmark := <-watch
		require.True(t, bookmark.IsProgressNotify(), bookmark.Err())
		require.Equal(t, current-1, bookmark.Header.Revision)

		// etcd ignores progress requests while a watch starts after the current revision. The cluster is idle, so an answer to this request
		// proves that the watch has not resumed too far ahead.
		time.Sleep(time.Second)
		require.NoError(t, c.RequestProgress(t.Context()))
		answer := <-watch
		require.Equal(t, current, answer.Header.GetRevision())

		requireEventAfterProgress(t, etcd, watch)
	})
}

func requireEventAfterProgress(t *testing.T, etcd *etcdtest.Cluster, watch clientv3.WatchChan) {
	t.Helper()
	etcd.Put(key, "x")
	for response := range watch {
		if !response.IsProgressNotify() {
			require.Len(t, response.Events, 1, response.Err())
			return
		}
	}
	t.Fatal("the watch has shown no event")
}

// overtakingStream reorders the responses of a watch stream, as etcd occasionally does. The confirmation of a new watch arrives before the
// answer to a progress request that was sent earlier.
type overtakingStream struct {
	grpc.ClientStream
	// unconfirmed has an element for each watch that etcd has yet to confirm.
	unconfirmed chan struct{}
	overtaken   *pb.WatchResponse
}

func (s *overtakingStream) SendMsg(m any) error {
	if m.(*pb.WatchRequest).GetCreateRequest() != nil {
		// Delay the request that creates the watch, so that etcd answers the earlier progress request first.
		time.Sleep(time.Microsecond)
		s.unconfirmed <- struct{}{}
	}
	return s.ClientStream.SendMsg(m)
}

func (s *overtakingStream) RecvMsg(m any) error {
	response := m.(*pb.WatchResponse)
	if s.overtaken != nil {
		// Hold the old progress response back for 1 ms, so that the test sends its own progress request before the response arrives.
		time.Sleep(time.Millisecond)
		proto.Merge(response, s.overtaken)
		s.overtaken = nil
		return nil
	}

	err := s.ClientStream.RecvMsg(response)
	if response.WatchId == clientv3.InvalidWatchID && len(s.unconfirmed) > 0 {
		s.overtaken = proto.CloneOf(response)
		response.Reset()
		err = s.ClientStream.RecvMsg(response)
	}
	if response.Created {
		<-s.unconfirmed
	}
	return err
}

// openOvertaking returns a client with failover.Protect whose watch stream is an overtakingStream. The stream already has one watch, so
// package failover is already sending its own progress requests.
func openOvertaking(t *testing.T, etcd *etcdtest.Cluster) *clientv3.Client {
	t.Helper()
	overtake := func(
		ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		s, err := next(ctx, desc, cc, method, options...)
		return &overtakingStream{ClientStream: s, unconfirmed: make(chan struct{}, 1)}, err
	}
	config := failover.Protect(etcd.Config())
	config.DialOptions = append(config.DialOptions, grpc.WithChainStreamInterceptor(overtake))

	c := newClient(t, config)
	c.Watch(t.Context(), "/neighbour")
	etcd.Inject(fault.DelayManager(etcd.Cluster(), 1, time.Millisecond))
	time.Sleep(2500 * time.Millisecond)
	return c
}

// The answer to a progress request that package failover sent before a watch was created must not reach that watch ahead of its events.
// clientv3 would resume the watch after the answer's revision, and so lose the events if the connection broke.
func TestOwnAnswerNeverOvertakesEvents(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put(key, "old")
		c := openOvertaking(t, etcd)

		watch := c.Watch(within(t, time.Minute), key, clientv3.WithRev(1))
		require.NoError(t, c.RequestProgress(t.Context()))
		require.Len(t, (<-watch).Events, 1)

		answer := <-watch
		require.True(t, answer.IsProgressNotify())
	})
}

// etcd has ignored many progress requests of package failover, so the client cannot know whether the next progress response answers the
// application's request or an older one. The client must request progress again at once, and not wait for the next probe round.
func TestDoubtfulAnswerIsRequestedAgain(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		c.Watch(t.Context(), "/neighbour")
		c.Watch(within(t, 2*time.Minute), "/future", clientv3.WithRev(100))
		time.Sleep(2*time.Minute + 100*time.Millisecond)

		watch := c.Watch(within(t, 700*time.Millisecond), key, clientv3.WithRev(1))
		// Give etcd time to bring the new watch up to the current revision.
		time.Sleep(200 * time.Millisecond)
		require.NoError(t, c.RequestProgress(t.Context()))
		answer, ok := <-watch
		require.True(t, ok, "no answer before the next round")
		require.True(t, answer.IsProgressNotify())
	})
}
