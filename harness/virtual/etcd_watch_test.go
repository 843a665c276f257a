package virtual_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The tests here and in etcd_lease_test.go show how our version of etcd behaves in the situations of known etcd issues. The project's track
// record of known bugs refers to these tests.

// next returns the next response of a watch, or nil if none arrives within d.
func next(watch clientv3.WatchChan, d time.Duration) *clientv3.WatchResponse {
	select {
	case r := <-watch:
		return &r
	case <-time.After(d):
		return nil
	}
}

// etcd answers a progress request for a whole gRPC stream at once. It does not answer at all if any watch on the stream is ahead of the
// store's revision or behind it (etcd #20242).
func TestFutureWatchBlocksStreamProgress(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 1)
		cli := c.client()
		c.put(cli, "k", "v")
		ctx, cancel := context.WithCancel(l.ctx)
		defer cancel()
		watch := cli.Watch(ctx, "k", clientv3.WithCreatedNotify())
		require.True(t, (<-watch).Created)
		require.NoError(t, cli.RequestProgress(ctx))
		require.True(t, next(watch, time.Second).IsProgressNotify(), "alone on its stream it is answered")

		// This context has the same gRPC metadata as ctx, so clientv3 puts both watches on the same stream.
		ahead, release := context.WithCancel(ctx)
		other := cli.Watch(ahead, "other", clientv3.WithRev(c.revision("m1")+1), clientv3.WithCreatedNotify())
		require.True(t, (<-other).Created)
		for range 10 {
			require.NoError(t, cli.RequestProgress(ctx))
			require.Nil(t, next(watch, 10*time.Second), "no progress while the other one is ahead")
		}
		release()
		for range other {
			// Wait until the canceled watch has ended.
		}
		require.NoError(t, cli.RequestProgress(ctx))
		require.True(t, next(watch, time.Second).IsProgressNotify())
	})
}

// etcd sends old events to new watches every 100 ms. A progress request that arrives before a watch has caught up is never answered (etcd
// #17507). As a result, a progress notification cannot overtake events (etcd #15220).
func TestProgressRequestOnUnsyncedWatchIsLost(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 1)
		cli := c.client()
		c.put(cli, "other", "v")
		from := c.revision("m1")
		ctx, cancel := context.WithCancel(l.ctx)
		defer cancel()
		watch := cli.Watch(ctx, "k", clientv3.WithRev(from), clientv3.WithCreatedNotify())
		require.True(t, (<-watch).Created)
		require.NoError(t, cli.RequestProgress(ctx))
		require.Nil(t, next(watch, 10*time.Minute), "not even in ten minutes")
		require.NoError(t, cli.RequestProgress(ctx))
		require.True(t, next(watch, time.Second).IsProgressNotify(), "the next one is answered")

		c.put(cli, "k", "v")
		require.Len(t, (<-watch).Events, 1)
		again := cli.Watch(ctx, "k", clientv3.WithRev(from), clientv3.WithCreatedNotify())
		require.True(t, (<-again).Created)
		require.NoError(t, cli.RequestProgress(ctx))
		require.Len(t, (<-again).Events, 1, "events first")
	})
}

// A member is isolated for so long that it needs a snapshot to catch up. Its watches must still deliver each event once and in order
// (fixed: etcd #15271), and no event from before their start revision (fixed: etcd #20221).
func TestWatchesResumeAfterSnapshot(t *testing.T) {
	updates := int64(virtual.ShortenLogs(t))
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 3)
		follower := c.follower()
		cli, own := c.client(c.leader()), c.client(follower)
		watch := own.Watch(l.ctx, "k", clientv3.WithCreatedNotify())
		require.True(t, (<-watch).Created)
		c.put(cli, "k", "before")
		last := (<-watch).Events[0].Kv.ModRevision
		heal := c.isolate(follower)
		future := last + updates/2
		later := own.Watch(l.ctx, "k", clientv3.WithRev(future), clientv3.WithCreatedNotify())
		require.True(t, (<-later).Created)
		for i := range updates {
			_, err := cli.Put(l.ctx, "k", fmt.Sprint(i))
			require.NoError(t, err)
			sleep(15 * time.Millisecond)
		}
		heal()
		for end := last + updates; last < end; {
			r := <-watch
			require.NoError(t, r.Err())
			for _, e := range r.Events {
				require.Equal(t, last+1, e.Kv.ModRevision)
				last++
			}
		}
		first := <-later
		require.NoError(t, first.Err())
		require.Equal(t, future, first.Events[0].Kv.ModRevision)
	})
}

// If etcd is compacted at the revision of a deletion, a watch that starts at that revision must still deliver the deletion (fixed: etcd
// #18089, #19179).
func TestDeleteEventSurvivesCompaction(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 1)
		cli := c.client()
		for range 20 {
			c.put(cli, "k", "v")
			deleted, err := cli.Delete(l.ctx, "k")
			require.NoError(t, err)
			at := deleted.Header.Revision
			_, err = cli.Compact(l.ctx, at, clientv3.WithCompactPhysical())
			require.NoError(t, err)
			one, cancel := context.WithCancel(l.ctx)
			r := <-cli.Watch(one, "k", clientv3.WithRev(at))
			require.NoError(t, r.Err())
			require.Equal(t, clientv3.EventTypeDelete, r.Events[0].Type)
			require.Equal(t, at, r.Events[0].Kv.ModRevision)
			cancel()
		}
	})
}

// If a client reads so slowly that its unsent events are compacted, etcd must cancel the watch. It must not skip those events and continue
// (fixed: etcd #17529).
func TestCompactionCancelsSlowWatchWithoutGap(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 1)
		cli := c.client()
		ctx, cancel := context.WithTimeout(l.ctx, time.Minute)
		defer cancel()
		stream, err := pb.NewWatchClient(c.client().ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32))
		require.NoError(t, err)
		create := &pb.WatchCreateRequest{Key: []byte("k"), StartRevision: 1}
		require.NoError(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
		created, err := stream.Recv()
		require.NoError(t, err)
		require.True(t, created.Created)
		sleep(time.Second) // wait until etcd has caught the new watch up with its store
		big := strings.Repeat("x", 10<<10)
		var newest int64
		// Write more events than fit into the gRPC stream and etcd's buffer of 128 responses, so that the watch falls behind.
		for range 500 {
			resp, err := cli.Put(l.ctx, "k", big)
			require.NoError(t, err)
			newest = resp.Header.Revision
			sleep(time.Millisecond)
		}
		sleep(time.Second)
		_, err = cli.Compact(l.ctx, newest, clientv3.WithCompactPhysical())
		require.NoError(t, err)
		c.put(cli, "k", "after")
		sleep(time.Second)
		var last int64
		for {
			r, err := stream.Recv()
			require.NoError(t, err)
			if r.Canceled {
				require.Equal(t, newest, r.CompactRevision)
				require.Less(t, last, newest, "it had not received everything")
				return
			}
			for _, e := range r.Events {
				require.Contains(t, []int64{0, e.Kv.ModRevision - 1}, last, "no gap")
				require.Equal(t, mvccpb.Event_PUT, e.Type)
				last = e.Kv.ModRevision
			}
		}
	})
}

// A linearizable read may be waiting at an isolated member when the partition heals. The read must show everything that was written before
// it began (fixed: etcd #20418).
func TestPendingReadsAreFreshAfterHeal(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 3)
		follower := c.follower()
		own := c.client(follower)
		for round := range 20 {
			rest := c.client(without(c.names, follower)...)
			heal := c.isolate(follower)
			c.put(rest, "k", fmt.Sprint(round))
			written := c.revision(c.leader())
			var read int64
			stop := l.inBackground(func(ctx context.Context) {
				if resp, err := own.Get(ctx, "k"); err == nil && read == 0 {
					read = resp.Header.Revision
				}
				sleep(time.Millisecond)
			})
			sleep(time.Duration(round) * 333 * time.Millisecond)
			heal()
			c.eventually(time.Minute, "a read", func() bool { return read != 0 })
			stop()
			require.GreaterOrEqual(t, read, written)
		}
	})
}

// twoWatchesCatchUp starts two watches at an old revision. One of them has 1,100 events to catch up on, which is more than etcd sends in
// one pass.
func twoWatchesCatchUp(t *testing.T) {
	inLab(t, func(l *lab) {
		if os.Getenv(etcdWatchSyncEnv) != "" {
			virtual.UseEtcdWatchSync()
		}
		c := l.cluster("alpha", 3)
		follower := c.follower()
		cli, own := c.client(c.leader()), c.client(follower)
		often, seldom := own.Watch(l.ctx, "often", clientv3.WithCreatedNotify()), own.Watch(l.ctx, "seldom", clientv3.WithCreatedNotify())
		require.True(t, (<-often).Created)
		require.True(t, (<-seldom).Created)
		// Write the events first and open two more watches at the revision from afterwards, so that both have to catch up.
		from := c.revision(follower) + 1
		const updates = 1100
		c.put(cli, "seldom", "v")
		for i := range updates {
			_, err := cli.Put(l.ctx, "often", fmt.Sprint(i))
			require.NoError(t, err)
			sleep(time.Millisecond)
		}
		sleep(time.Second)
		late := []clientv3.WatchChan{own.Watch(l.ctx, "often", clientv3.WithRev(from)), own.Watch(l.ctx, "seldom", clientv3.WithRev(from))}
		for received := 0; received < updates; {
			r := <-late[0]
			require.NoError(t, r.Err())
			received += len(r.Events)
		}
		require.Len(t, (<-late[1]).Events, 1)
	})
}

func TestWatchesFarBehindCatchUp(t *testing.T) { twoWatchesCatchUp(t) }

// etcd sends old events in batches of 1,000, but every batch has the newest revision in its header. A client that resumes from the header's
// revision therefore misses events.
func TestWatchCatchesUpInBatches(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 1)
		cli := c.client()
		for range 1200 {
			_, err := cli.Put(l.ctx, "k", "v")
			require.NoError(t, err)
		}

		watch := cli.Watch(l.ctx, "k", clientv3.WithRev(1))
		first := <-watch
		require.Equal(t, 1000, len(first.Events))

		received := time.Now()
		second := <-watch
		require.Equal(t, 200, len(second.Events))
		require.Equal(t, second.Events[199].Kv.ModRevision, first.Header.Revision)
		require.Equal(t, 100*time.Millisecond, time.Since(received).Round(10*time.Millisecond))
	})
}

// etcdWatchSyncEnv is an environment variable that makes a child process use etcd's own loop for catching watches up. The harness normally
// replaces that loop, because it panics in virtual time.
const etcdWatchSyncEnv = "STORMWATCH_ETCD_WATCH_SYNC"

// etcd panics if a pass of its loop for catching watches up takes no measurable time and leaves one of several watches behind (etcd
// #22296). That happens in virtual time, and on systems with a coarse clock.
func TestEtcdPanicsOnInstantWatchSync(t *testing.T) {
	testutil.SkipIfShort(t)
	if os.Getenv(etcdWatchSyncEnv) != "" {
		twoWatchesCatchUp(t)
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), etcdWatchSyncEnv+"=1")
	out, err := child.CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "panic: non-positive interval for Ticker.Reset")
	require.Contains(t, string(out), "mvcc.(*watchableStore).syncWatchersLoop")
}

// A member whose apply loop hangs still takes part in raft. It keeps its leader and answers progress requests, but its watches get neither
// events nor errors.
func TestHungApplySilencesWatches(t *testing.T) {
	testutil.SkipIfShort(t)
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 3)
		follower := c.follower()
		own := c.client(follower)
		ctx := clientv3.WithRequireLeader(l.ctx)
		watch := own.Watch(ctx, "k", clientv3.WithCreatedNotify())
		require.True(t, (<-watch).Created)
		heal := c.inject(follower, point.Apply, point.Hang)
		c.put(c.client(c.leader()), "k", "v")
		for range 10 {
			require.NoError(t, own.RequestProgress(ctx))
			require.True(t, next(watch, time.Second).IsProgressNotify(), "it answers, at its old revision")
			require.Nil(t, next(watch, time.Minute), "no event and no error")
		}
		heal()
		require.Len(t, (<-watch).Events, 1)
	})
}
