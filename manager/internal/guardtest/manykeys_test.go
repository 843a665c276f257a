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

// manyKeys starts a fake cluster with 101 keys under servicePrefix. With more than 100 keys, most probes only read the cluster's revision,
// and the client compares all keys only every 30 s.
func manyKeys(t *testing.T) *testcluster.Fake {
	t.Helper()
	alpha := testcluster.StartFake(t, 3)
	for i := range 101 {
		alpha.Put(fmt.Sprintf("%s%d", servicePrefix, i), "{}")
	}
	return alpha
}

func TestManyKeysReduceFullComparisons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(5*time.Minute + 500*time.Millisecond)
		var compared int64
		for _, member := range alpha.Members {
			compared += member.Compared.Load()
		}
		require.Equal(t, int64(300), alpha.Probes(), "one each second")
		require.Equal(t, int64(20), compared, "one each half minute of each prefix")
		v := m.view()
		require.NoError(t, v.Err)
		require.True(t, v.Healthy)
	})
}

func TestBriefProbeDetectsStaleMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10*time.Second + 100*time.Millisecond)
		// Simulate a hung disk on the watched member, which sends no events and reports the revision from before the write as its progress.
		alpha.Members[0].Withhold.Store(true)
		alpha.Members[0].RevisionLag.Store(1)
		alpha.Put(checkpointKey, encode(2))
		time.Sleep(900*time.Millisecond + 2*300*time.Millisecond)
		synctest.Wait()
		v := m.view()
		require.Equal(t, "http://m1", v.Endpoint)
		require.Equal(t, uint64(2), v.Checkpoints["backup"])
		require.NotNil(t, m.stale("http://m0"))
	})
}

// A healthy follower applies a write slightly later than the leader. A lag of 200 ms during a probe must not make the watch move.
func TestBriefProbeToleratesShortLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10*time.Second + 900*time.Millisecond)
		alpha.Put("/elsewhere", "x")
		alpha.Members[0].RevisionLag.Store(1)
		// The member lags from 10.9 s to 11.1 s, which includes the probe at 11 s.
		time.Sleep(200 * time.Millisecond)
		alpha.Members[0].RevisionLag.Store(0)
		time.Sleep(5 * time.Second)
		require.NoError(t, m.view().Err)
		require.Equal(t, "http://m0", m.view().Endpoint)
	})
}

func TestWritesOutsidePrefixCauseNoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		for range 600 {
			alpha.Put("/elsewhere", "x")
			time.Sleep(100 * time.Millisecond)
		}
		v := m.view()
		require.NoError(t, v.Err)
		require.Equal(t, "http://m0", v.Endpoint)
		require.Less(t, time.Since(m.services.Snapshot().Proven), 1500*time.Millisecond)
	})
}

func TestFullComparisonDetectsWithheldEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10*time.Second + 100*time.Millisecond)
		alpha.Members[0].Withhold.Store(true)
		alpha.Put(checkpointKey, encode(2))
		time.Sleep(15 * time.Second)
		require.Empty(t, m.view().Checkpoints, "the member's word is taken")
		// Wait for the next comparison of all keys, which is due about 30 s after the start.
		time.Sleep(7 * time.Second)
		require.Equal(t, uint64(2), m.view().Checkpoints["backup"])
		require.NotNil(t, m.stale("http://m0"))
	})
}
