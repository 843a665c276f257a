package guard_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// manyKeys starts a fake cluster with 101 keys under servicePrefix, which is more than a small prefix has.
func manyKeys(t *testing.T) *testcluster.Fake {
	t.Helper()
	alpha := testcluster.StartFake(t, 3)
	for i := range 101 {
		alpha.Put(fmt.Sprint(servicePrefix, i), "{}")
	}
	return alpha
}

func TestOnlyLongOutageCausesOneReread(t *testing.T) {
	for outage, want := range map[time.Duration]int64{2 * time.Second: 0, 25 * time.Second: 0, time.Minute: 2} {
		t.Run(outage.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := manyKeys(t)
				m := start(t, fakeConfig(alpha, guard.Options{}))
				time.Sleep(time.Second)
				before := total(alpha, snapshots)

				resume := alpha.Stop()
				time.Sleep(outage)
				resume()
				time.Sleep(10 * time.Second)
				require.True(t, m.view().Healthy)
				require.Equal(t, want, total(alpha, snapshots)-before, "reads by the two watches together")
				require.Equal(t, int64(2*4), total(alpha, creates), "each stream has returned")
			})
		})
	}
}

// The restore undoes only a deletion, and the cluster passes the client's revision before the client returns. No known write contradicts
// the restored cluster, so only the reread shows the key again.
func TestRestoreDuringLongOutageIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		restore := alpha.Backup()
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(time.Second)
		alpha.Delete(servicePrefix + "1")
		time.Sleep(5 * time.Second)

		resume := alpha.Stop()
		restore()
		writeElsewhere(alpha, time.Minute)
		resume()
		time.Sleep(10 * time.Second)
		require.Contains(t, m.view().Services, servicePrefix+"1")
	})
}

// No probe is answered in time, but the events show that the client has been in contact with etcd all along.
func TestSlowProbesBesideEventsCauseNoReread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		for _, member := range alpha.Members {
			member.SlowProbes = 1500 * time.Millisecond
		}
		m := start(t, fakeConfig(alpha, guard.Options{}))
		for i := range uint64(45) {
			alpha.Put(ownerKey, fmt.Sprint(i))
			alpha.Put(checkpointKey, encode(i))
			time.Sleep(time.Second)
		}
		require.Zero(t, m.probes(guard.ProbeComplete)+m.probes(guard.ProbeNewer))
		before := total(alpha, snapshots)

		alpha.Cut()
		alpha.Put(ownerKey, "last")
		time.Sleep(10 * time.Second)
		require.Equal(t, "last", m.view().Services[ownerKey].Value)
		require.Equal(t, before, total(alpha, snapshots))
	})
}

// The members are cut off from the cluster, which is restored meanwhile. They still answer progress requests, and one of them may deliver
// an event that the watch already has. Neither is contact with the cluster, so the watch must reread its keys.
func TestStaleMembersDoNotHideLongOutage(t *testing.T) {
	for _, lag := range []time.Duration{0, 9 * time.Second} {
		t.Run(fmt.Sprint("lag of ", lag), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, 2)
				alpha.Members[1].Lag = lag
				alpha.Put(ownerKey, "saved")
				restore := alpha.Backup()
				m := start(t, fakeConfig(alpha, guard.Options{}))
				time.Sleep(time.Second)
				alpha.Delete(ownerKey)
				synctest.Wait()

				heals := []func(){alpha.Members[0].Stall(), alpha.Members[1].Stall()}
				time.Sleep(33 * time.Second)
				resume := alpha.Stop()
				restore()
				writeElsewhere(alpha, time.Second)
				for _, heal := range heals {
					heal()
				}
				resume()
				time.Sleep(10 * time.Second)
				require.Contains(t, m.view().Services, ownerKey)
			})
		})
	}
}

// With one member in reach, the second reader has no keys. It must leave that member to the first reader, which can resume.
func TestOnlyMemberIsResumedWithoutReread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		for range 10 {
			time.Sleep(35 * time.Second)
			resume := alpha.Stop()
			time.Sleep(8 * time.Second)
			resume()
		}

		time.Sleep(5 * time.Second)
		require.True(t, m.view().Healthy)
		require.Equal(t, int64(2), total(alpha, snapshots), "each watch has read once")
	})
}

func TestNoSnapshotBeforeFirstRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Put(checkpointKey, encode(1))
		resume := alpha.Stop()
		var sizes []int
		m := start(t, fakeConfig(alpha, guard.Options{}))
		w := watchSnapshots(m.Client, checkpointPrefix, func(s guard.Snapshot) { sizes = append(sizes, len(s.Values)) })
		time.Sleep(5 * time.Second)
		resume()
		time.Sleep(10 * time.Second)
		w.Close()
		require.Equal(t, []int{1}, slices.Compact(sizes))
	})
}

func snapshots(m *testcluster.FakeMember) int64 { return m.Snapshots.Load() }
func creates(m *testcluster.FakeMember) int64   { return m.Creates.Load() }

func total(alpha *testcluster.Fake, count func(*testcluster.FakeMember) int64) (n int64) {
	for _, m := range alpha.Members {
		n += count(m)
	}
	return n
}

// Without probes, a quiet watch gets a response only once per progress interval, here every 30 s. That silence is no outage.
func TestShortOutageWithoutProbesCausesNoReread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		options := brPreset()
		options.WithoutProbe = true
		start(t, fakeConfig(alpha, options))
		time.Sleep(59 * time.Second)

		resume := alpha.Stop()
		time.Sleep(3 * time.Second)
		resume()
		time.Sleep(20 * time.Second)
		require.Equal(t, int64(2*2), total(alpha, snapshots), "each stream has read once")
	})
}
