package tidb_test

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

// advance is the result of one call of WaitCheckpointAdvance.
type advance struct {
	value uint64
	err   error
}

func wait(ctx context.Context, m *tidb.Manager, current uint64) <-chan advance {
	done := make(chan advance, 1)
	go func() {
		value, err := m.WaitCheckpointAdvance(ctx, "alpha", "backup", current)
		done <- advance{value, err}
	}()
	return done
}

func TestWaitReturnsFirstHigherCheckpoint(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put(checkpointKey, encode(7))
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		require.Equal(t, advance{value: 7}, <-wait(t.Context(), m, 6), "it has already advanced")

		waiting := wait(t.Context(), m, 7)
		time.Sleep(15 * time.Minute)
		require.Empty(t, waiting)
		alpha.Put(checkpointKey, encode(9))
		require.Equal(t, advance{value: 9}, <-waiting)
		var reads int64
		for _, member := range alpha.Members {
			reads += member.Snapshots.Load()
		}
		require.Equal(t, int64(4), reads, "each of the two prefixes is read once for each of its two streams, and never for a wait")
	})
}

func TestWaitSeesWithheldCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		waiting := wait(t.Context(), m, 0)
		time.Sleep(time.Minute)
		alpha.Members[0].Withhold.Store(true)
		begun := time.Now()
		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-waiting)
		require.LessOrEqual(t, time.Since(begun), 1300*time.Millisecond)
	})
}

func TestMalformedCheckpointFailsWaitNotWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		waiting := wait(t.Context(), m, 0)
		synctest.Wait()
		alpha.Put(checkpointKey, "short")
		var malformed *tidb.MalformedError
		require.ErrorAs(t, (<-waiting).err, &malformed)
		require.Equal(t, checkpointKey, malformed.Key)
		require.Equal(t, "alpha", malformed.Cluster)
		require.ErrorAs(t, (<-wait(t.Context(), m, 0)).err, &malformed, "the value is still malformed")

		alpha.Put(checkpointKey, encode(3))
		synctest.Wait()
		require.Equal(t, advance{value: 3}, <-wait(t.Context(), m, 0))
		require.Equal(t, int64(2), alpha.Members[0].Creates.Load(), "the watch was never recreated")
	})
}

func TestWaitFailsOnTimeoutRemovalOrClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var ended *tidb.WaitError
		err := (<-wait(ctx, m, 5)).err
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorAs(t, err, &ended)
		require.Equal(t, time.Minute, ended.Elapsed)
		require.Equal(t, checkpointKey, ended.Key)
		require.Equal(t, uint64(5), ended.Current)
		require.NoError(t, ended.Last)

		waiting := wait(t.Context(), m, 0)
		synctest.Wait()
		require.NoError(t, m.Apply(t.Context(), nil))
		err = (<-waiting).err
		require.ErrorIs(t, err, manager.ErrClusterGone)
		require.NotErrorIs(t, err, manager.ErrClosed)
		var unknown *manager.NoClusterError
		require.ErrorAs(t, (<-wait(t.Context(), m, 0)).err, &unknown)

		require.NoError(t, m.Apply(t.Context(), []manager.Target{fakeTarget(alpha, "alpha")}))
		waiting = wait(t.Context(), m, 0)
		synctest.Wait()
		require.NoError(t, m.Close())
		require.ErrorIs(t, (<-waiting).err, manager.ErrClosed)
		require.ErrorIs(t, (<-wait(t.Context(), m, 0)).err, manager.ErrClosed)
	})
}

func TestWaitErrorIncludesLastClusterError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Members[0].Refuse.Store(true)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var ended *tidb.WaitError
		require.ErrorAs(t, (<-wait(ctx, m, 0)).err, &ended)
		var op *guard.OpError
		require.ErrorAs(t, ended.Last, &op)
		require.Equal(t, "http://m0", op.Endpoint)
		require.ErrorContains(t, ended, "refuses")
	})
}

func TestWaitSurvivesTargetChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		waiting := wait(t.Context(), m, 0)
		synctest.Wait()
		fewer := fakeTarget(alpha, "alpha")
		fewer.Endpoints = fewer.Endpoints[:1]
		require.NoError(t, m.Apply(t.Context(), []manager.Target{fewer}))
		time.Sleep(time.Minute)
		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-waiting)
	})
}

func TestCheckpointsYieldsEachAdvanceOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put(checkpointKey, encode(1))
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		ctx, cancel := context.WithCancel(t.Context())
		items, ended := make(chan advance, 100), make(chan struct{})
		go func() {
			defer close(ended)
			for checkpoint, err := range m.Checkpoints(ctx, "alpha", "backup") {
				items <- advance{checkpoint.Value, err}
			}
		}()
		time.Sleep(time.Minute)
		require.Equal(t, advance{value: 1}, <-items)
		require.Empty(t, items)
		alpha.Put(checkpointKey, encode(2))
		require.Equal(t, advance{value: 2}, <-items)
		alpha.Put(checkpointKey, "broken")
		var malformed *tidb.MalformedError
		require.ErrorAs(t, (<-items).err, &malformed)
		alpha.Put(checkpointKey, encode(3))
		require.Equal(t, advance{value: 3}, <-items)
		alpha.Put(checkpointKey, encode(3))
		time.Sleep(time.Minute)
		require.Empty(t, items, "the same value again is no advance")

		alpha.Delete(checkpointKey)
		alpha.Put(checkpointKey, encode(1))
		require.Equal(t, advance{value: 1}, <-items, "a new task of the name")
		cancel()
		last := <-items
		require.ErrorIs(t, last.err, context.Canceled)
		<-ended
		require.Empty(t, items)
	})
}

// A checkpoint that is far too high is written by mistake, and then corrected.
func TestLoweredCheckpointReplacesHigherOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		next, stop := iter.Pull2(m.Checkpoints(forAMinute(t), "alpha", "backup"))
		defer stop()
		for _, written := range []uint64{1 << 60, 7, 8} {
			alpha.Put(checkpointKey, encode(written))
			checkpoint, err, _ := next()
			require.NoError(t, err)
			require.Equal(t, written, checkpoint.Value)
			require.Equal(t, written, view(t, m, "alpha").Checkpoints["backup"])
		}
		require.Equal(t, advance{value: 8}, <-wait(forAMinute(t), m, 7))
	})
}

// While the loop's body runs, the cluster is removed, and another cluster is added under its name.
func TestCheckpointsEndsIfNameIsReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, other := testcluster.StartFake(t, 1), testcluster.StartFake(t, 1)
		other.ClusterID = 2
		alpha.Put(checkpointKey, encode(1))
		other.Put(checkpointKey, encode(2))
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		next, stop := iter.Pull2(m.Checkpoints(forAMinute(t), "alpha", "backup"))
		defer stop()
		first, err, _ := next()
		require.NoError(t, err)
		require.Equal(t, uint64(1), first.Value)

		require.NoError(t, m.Apply(t.Context(), nil))
		require.NoError(t, m.Apply(t.Context(), []manager.Target{fakeTarget(other, "alpha")}))
		awaitCheckpoint(t, m, "alpha", 2)
		_, err, _ = next()
		require.ErrorIs(t, err, manager.ErrClusterGone)
		_, _, more := next()
		require.False(t, more)
	})
}

func TestCheckpointsStopsOnBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Put(checkpointKey, encode(1))
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		n := 0
		for range m.Checkpoints(t.Context(), "alpha", "backup") {
			n++
			break
		}
		alpha.Put(checkpointKey, "broken")
		for _, err := range m.Checkpoints(t.Context(), "alpha", "backup") {
			n++
			if err != nil {
				break
			}
		}
		require.Equal(t, 3, n)
		for _, err := range m.Checkpoints(t.Context(), "beta", "backup") {
			require.ErrorIs(t, err, manager.ErrNoCluster)
			n++
		}
		require.Equal(t, 4, n)
	})
}

func TestWaitSurvivesCompaction(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 1)
	alpha.Put(t, checkpointKey, encode(1))
	cfg := configWith(fastOptions())
	metrics := prometheus.NewPedanticRegistry()
	cfg.Manager.Registerer = metrics
	m := startManager(t, cfg, targetOf(alpha))
	awaitCheckpoint(t, m, "alpha", 1)
	awaitHealthy(t, m, "alpha")
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	defer cancel()
	waiting := wait(ctx, m, 1)

	alpha.Network.Cut()
	alpha.Put(t, checkpointKey, encode(2))
	revision := alpha.Put(t, "/elsewhere", "x")
	_, err := alpha.Admin.Compact(t.Context(), revision, clientv3.WithCompactPhysical())
	require.NoError(t, err)
	alpha.Network.Restore()
	require.Equal(t, advance{value: 2}, <-waiting)
	require.NotZero(t, compactions(t, metrics), "the watch resumed although its revision was compacted")
}

// compactions returns, from the metrics, how often a watch could not resume because its revision was compacted. The view's last error
// cannot show that reliably, because an error of the cluster's other watch may have replaced it.
func compactions(t *testing.T, metrics *prometheus.Registry) (n float64) {
	t.Helper()
	families, err := metrics.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != "stormwatch_manager_reattaches_total" {
			continue
		}
		for _, metric := range family.GetMetric() {
			for _, label := range metric.GetLabel() {
				if label.GetName() == "reason" && label.GetValue() == guard.ReasonCompacted {
					n += metric.GetCounter().GetValue()
				}
			}
		}
	}
	return n
}
