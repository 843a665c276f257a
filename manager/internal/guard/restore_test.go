package guard_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// After a restore from a backup, etcd sends a watch no events until the cluster has reached the watch's revision again. Only the probes can
// therefore detect the restore.
func TestRestoredClusterIsReread(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " members"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, size)
				alpha.Put(servicePrefix+"web/1", "10.0.0.1:80")
				alpha.Put(checkpointKey, encode(1))
				restore := alpha.Backup()
				m := start(t, fakeConfig(alpha, guard.Options{}))
				for value := range uint64(20) {
					alpha.Put(checkpointKey, encode(2+value))
				}
				alpha.Delete(servicePrefix + "web/1")
				time.Sleep(5 * time.Second)
				before := m.view()
				require.Equal(t, uint64(21), before.Checkpoints["backup"])
				require.Empty(t, before.Services)

				restore()
				time.Sleep(4 * time.Second)
				v := m.view()
				require.Equal(t, map[string]uint64{"backup": 1}, v.Checkpoints)
				require.Len(t, v.Services, 1, "what was deleted after the backup is there again")
				require.Less(t, v.Revision, before.Revision)
				require.True(t, v.Healthy)
				require.ErrorIs(t, v.Err, guard.ErrRevisionWentBack)
				require.Equal(t, m.services.Snapshot().History, m.checkpoint.Snapshot().History)
				require.Positive(t, m.checkpoint.Snapshot().History)

				history := m.checkpoint.Snapshot().History
				alpha.Put(checkpointKey, encode(100))
				time.Sleep(time.Minute)
				require.Equal(t, uint64(100), m.view().Checkpoints["backup"])
				require.Equal(t, history, m.checkpoint.Snapshot().History, "it was one restore")
			})
		})
	}
}

// A watch reads from two members, and its two readers notice a restore one after the other. The watch must count only one restore.
// If it counted two, it would go back to an older state of the restored cluster.
func TestTwoReadersCountRestoreOnce(t *testing.T) {
	const ms = time.Millisecond
	for _, slow := range [][3]time.Duration{
		{},
		{300 * ms, 0, 300 * ms},
		{700 * ms, 700 * ms, 300 * ms},
		{1500 * ms, 1500 * ms, 1500 * ms},
	} {
		t.Run(fmt.Sprint(slow), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, 3)
				for i, m := range alpha.Members {
					m.Slow = slow[i]
				}
				restore := alpha.Backup()
				m := start(t, fakeConfig(alpha, guard.Options{}))
				for value := range uint64(100) {
					alpha.Put(checkpointKey, encode(value))
				}
				time.Sleep(10 * time.Second)
				restore()
				last := m.checkpoint.Snapshot()
				for value := range uint64(80) {
					alpha.Put(checkpointKey, encode(value))
					time.Sleep(100 * ms)
					s := m.checkpoint.Snapshot()
					require.False(t, s.History == last.History && s.Revision < last.Revision, "revision %d after %d", s.Revision,
						last.Revision)
					last = s
				}
				require.Equal(t, 1, last.History)
			})
		})
	}
}

// If a client reconnects only after the restored cluster has passed the client's old revision, the revision does not reveal the restore.
// The client must detect the restore by checking the writes that it has seen.
func TestRestoreDetectedAfterRevisionCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put(servicePrefix+"web/1", "saved")
		restore := alpha.Backup()
		m := start(t, fakeConfig(alpha, guard.Options{}))
		alpha.Put(servicePrefix+"web/1", "undone")
		time.Sleep(5 * time.Second)
		before := m.view()
		require.Equal(t, "undone", before.Services[servicePrefix+"web/1"].Value)

		resume := alpha.Stop()
		time.Sleep(time.Second)
		require.False(t, m.view().Healthy)
		restore()
		for value := range uint64(20) {
			alpha.Put(checkpointKey, encode(value))
		}
		resume()
		time.Sleep(10 * time.Second)
		v := m.view()
		require.Greater(t, v.Revision, before.Revision)
		require.Len(t, v.Services, 1)
		require.Equal(t, "saved", v.Services[servicePrefix+"web/1"].Value)
	})
}

// A cluster that is restored with a new --initial-cluster-token has a different cluster id, which must make the client reread its keys.
func TestChangedClusterIDTriggersReread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Put(servicePrefix+"web/1", "saved")
		restore := alpha.Backup()
		m := start(t, fakeConfig(alpha, guard.Options{}))
		alpha.Put(servicePrefix+"web/2", "undone")
		time.Sleep(5 * time.Second)
		restore()
		alpha.ClusterID = 2
		alpha.Put(servicePrefix+"web/3", "as new as what was undone")
		time.Sleep(4 * time.Second)
		require.Len(t, m.view().Services, 2)
		require.Contains(t, m.view().Services, servicePrefix+"web/3")
		require.Equal(t, uint64(2), m.services.Snapshot().ClusterID)
	})
}

func TestRestoreBetweenPagesRestartsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Members[0].Slow = time.Second
		for n := range 1100 {
			alpha.Put(numberedService(n), "saved")
		}
		restore := alpha.Backup()
		alpha.Put(numberedService(0), "undone")
		alpha.Put("/elsewhere", "")
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(1500 * time.Millisecond)

		restore()
		alpha.Put("/elsewhere", "")
		alpha.Put(numberedService(1099), "afterwards")
		alpha.Cut()
		time.Sleep(10 * time.Second)
		require.Equal(t, "saved", m.view().Services[numberedService(0)].Value)
	})
}

// The restore undoes only writes outside the watched prefixes, so no known write contradicts it. The cluster's revision has gone back all
// the same, and a stream that resumed at a progress response from before the restore would miss later writes.
func TestRestoreBelowProbedRevisionIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		restore := alpha.Backup()
		m := start(t, fakeConfig(alpha, guard.Options{}))
		synctest.Wait()
		writeElsewhere(alpha, 5*time.Second)

		restore()
		time.Sleep(4 * time.Second)
		require.Equal(t, 1, m.services.Status().History)
	})
}
