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

// addRevisions writes another key that many times, and returns the last revision.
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

// A few revisions can hold a bulk load.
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

// testResumesAtCurrentRevision moves a quiet watch after a history, which returns its last revision.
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

		// The cluster is idle, so etcd would drop this request if the watch had resumed after the current revision.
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

// overtakingStream lets the confirmation of a watch overtake the answer to an earlier progress request, as etcd does by chance.
type overtakingStream struct {
	grpc.ClientStream
	// unconfirmed has an element for each watch that etcd has yet to confirm.
	unconfirmed chan struct{}
	overtaken   *pb.WatchResponse
}

func (s *overtakingStream) SendMsg(m any) error {
	if m.(*pb.WatchRequest).GetCreateRequest() != nil {
		time.Sleep(time.Microsecond) // the answer is on its way by now
		s.unconfirmed <- struct{}{}
	}
	return s.ClientStream.SendMsg(m)
}

func (s *overtakingStream) RecvMsg(m any) error {
	response := m.(*pb.WatchResponse)
	if s.overtaken != nil {
		time.Sleep(time.Millisecond) // the caller requests progress meanwhile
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

// openOvertaking returns a protected client whose stream of watches is an overtakingStream, and already requests progress.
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

// clientv3 would resume the watch after such an answer, and so lose the event if the connection broke.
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

// etcd has dropped many requests, so the answer to the caller's request might be an older one.
func TestDoubtfulAnswerIsRequestedAgain(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		c.Watch(t.Context(), "/neighbour")
		c.Watch(within(t, 2*time.Minute), "/future", clientv3.WithRev(100))
		time.Sleep(2*time.Minute + 100*time.Millisecond)

		watch := c.Watch(within(t, 700*time.Millisecond), key, clientv3.WithRev(1))
		time.Sleep(200 * time.Millisecond) // etcd catches it up
		require.NoError(t, c.RequestProgress(t.Context()))
		answer, ok := <-watch
		require.True(t, ok, "no answer before the next round")
		require.True(t, answer.IsProgressNotify())
	})
}
