package tidb_test

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

// startSilenceable starts a fake cluster. While silent is true, its members drop the progress responses of the watches on one prefix.
func startSilenceable(t *testing.T, members int, prefix string) (c *testcluster.Fake, silent *atomic.Bool) {
	silent = new(atomic.Bool)
	intercept := func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
		return serve(server, &silenceableStream{ServerStream: stream, prefix: prefix, silent: silent})
	}
	return testcluster.StartFake(t, members, grpc.StreamInterceptor(intercept)), silent
}

type silenceableStream struct {
	grpc.ServerStream
	prefix        string
	silent        *atomic.Bool
	watchesPrefix atomic.Bool
}

func (s *silenceableStream) RecvMsg(message any) error {
	err := s.ServerStream.RecvMsg(message)
	if request, ok := message.(*pb.WatchRequest); ok && string(request.GetCreateRequest().GetKey()) == s.prefix {
		s.watchesPrefix.Store(true)
	}
	return err
}

func (s *silenceableStream) SendMsg(message any) error {
	response, ok := message.(*pb.WatchResponse)
	isProgress := ok && !response.Created && len(response.Events) == 0
	if isProgress && s.watchesPrefix.Load() && s.silent.Load() {
		return nil
	}
	return s.ServerStream.SendMsg(message)
}

// requireIdleTimeout fails the test unless the view's error is an idle timeout of the watch on the prefix.
func requireIdleTimeout(t *testing.T, m *tidb.Manager, prefix string) {
	t.Helper()
	var idle *manager.IdleTimeoutError
	require.ErrorAs(t, view(t, m, "alpha").Err, &idle)
	require.Equal(t, prefix, idle.Key)
}

func TestEachIdleTimeoutFailsOneWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		alpha, silent := startSilenceable(t, 3, checkpointPrefix)
		silent.Store(true)
		m := startManager(t, configWith(options), fakeTarget(alpha, "alpha"))

		for range 3 {
			waiting := wait(t.Context(), m, 5)
			time.Sleep(options.IdleTimeout + time.Second)
			require.Len(t, waiting, 1)
			err := (<-waiting).err
			var idle *manager.IdleTimeoutError
			require.ErrorAs(t, err, &idle)
			require.Equal(t, checkpointPrefix, idle.Key)
			var ended *tidb.WaitError
			require.ErrorAs(t, err, &ended)
			require.Equal(t, uint64(5), ended.Current)
			require.Equal(t, options.IdleTimeout, ended.Elapsed)
		}
	})
}

func TestWaitOutlastsIdleTimeoutByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, silent := startSilenceable(t, 3, checkpointPrefix)
		silent.Store(true)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		waiting := wait(t.Context(), m, 0)
		time.Sleep(time.Minute)
		requireIdleTimeout(t, m, checkpointPrefix)

		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-waiting)
	})
}

func TestEarlierIdleTimeoutFailsNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		alpha, silent := startSilenceable(t, 3, checkpointPrefix)
		silent.Store(true)
		m := startManager(t, configWith(options), fakeTarget(alpha, "alpha"))
		time.Sleep(options.IdleTimeout + time.Second)
		silent.Store(false)

		waiting := wait(t.Context(), m, 0)
		time.Sleep(options.IdleTimeout)
		// The view changes while it still has the old error.
		announce(alpha, topologyPrefix, "tidb-1:4000", "1")
		time.Sleep(time.Second)
		requireIdleTimeout(t, m, checkpointPrefix)

		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-waiting)
	})
}

func TestIdleTimeoutOfAnotherPrefixFailsNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		alpha, silent := startSilenceable(t, 3, topologyPrefix)
		silent.Store(true)
		m := startManager(t, configWith(options), fakeTarget(alpha, "alpha"))
		waiting := wait(t.Context(), m, 0)
		time.Sleep(options.IdleTimeout + time.Second)
		requireIdleTimeout(t, m, topologyPrefix)

		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-waiting)
	})
}

func TestIdleTimeoutEndsCheckpointsOnlyWhileItBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		alpha, silent := startSilenceable(t, 1, checkpointPrefix)
		silent.Store(true)
		alpha.Put(checkpointKey, encode(1))
		m := startManager(t, configWith(options), fakeTarget(alpha, "alpha"))
		ctx, cancel := context.WithTimeout(t.Context(), 3*options.IdleTimeout)
		defer cancel()
		next, stop := iter.Pull2(m.Checkpoints(ctx, "alpha", "backup"))
		defer stop()
		_, err, _ := next()
		require.NoError(t, err)

		// The first timeout occurs while the loop's body runs, so only the second one ends the loop.
		begun := time.Now()
		time.Sleep(options.IdleTimeout + time.Second)
		requireIdleTimeout(t, m, checkpointPrefix)
		_, err, _ = next()
		require.ErrorAs(t, err, new(*manager.IdleTimeoutError))
		require.GreaterOrEqual(t, time.Since(begun), 2*options.IdleTimeout)
		_, _, more := next()
		require.False(t, more)
	})
}

func TestUnreachableClusterFailsWaitAtIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		alpha := testcluster.StartFake(t, 3)
		m := startManager(t, configWith(options), fakeTarget(alpha, "alpha"))
		waiting := wait(t.Context(), m, 0)
		// The last progress responses arrive at 30 s.
		time.Sleep(40 * time.Second)
		alpha.Stop()

		time.Sleep(options.IdleTimeout - 11*time.Second)
		require.Empty(t, waiting)
		time.Sleep(2 * time.Second)
		require.Len(t, waiting, 1)
		require.ErrorAs(t, (<-waiting).err, new(*manager.IdleTimeoutError))
	})
}

func TestOneSilentMemberFailsNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		alpha := testcluster.StartFake(t, 2)
		alpha.Members[0].DropProgress.Store(true)
		m := startManager(t, configWith(options), fakeTarget(alpha, "alpha"))
		waiting := wait(t.Context(), m, 0)
		time.Sleep(3 * options.IdleTimeout)
		require.ErrorAs(t, view(t, m, "alpha").Err, new(*manager.IdleTimeoutError))

		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-waiting)
	})
}

// In a quiet cluster, the watches of a changed target take over before they get their first progress response.
func TestChangedTargetFailsNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		alpha := testcluster.StartFake(t, 3)
		target := fakeTarget(alpha, "alpha")
		m := startManager(t, configWith(options), target)
		waiting := wait(t.Context(), m, 0)
		time.Sleep(options.IdleTimeout + 35*time.Second)

		target.Endpoints = target.Endpoints[:2]
		require.NoError(t, m.Apply(t.Context(), []manager.Target{target}))
		time.Sleep(options.IdleTimeout)
		require.Empty(t, waiting)

		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-waiting)
	})
}

// Without probes, a watch rereads its keys after its idle timeout. That must not restart the timer of a wait that began a little later.
func TestRereadDoesNotProlongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := tidb.PresetBR()
		options.WithoutProbe = true
		alpha, silent := startSilenceable(t, 3, checkpointPrefix)
		silent.Store(true)
		m := startManager(t, configWith(options), fakeTarget(alpha, "alpha"))
		time.Sleep(5 * time.Second)

		waiting := wait(t.Context(), m, 0)
		time.Sleep(options.IdleTimeout + time.Second)
		require.Len(t, waiting, 1)
		require.ErrorAs(t, (<-waiting).err, new(*manager.IdleTimeoutError))
	})
}
