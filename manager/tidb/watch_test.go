package tidb_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

func TestBackendNeedsInfoAndTTLKeys(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 1)
	m := startManager(t, configWith(fastOptions()), targetOf(alpha))
	awaitHealthy(t, m, "alpha")

	alpha.Put(t, topologyPrefix+"tidb-1:4000/info",
		`{"version":"8.5.0","git_hash":"abc","ip":"tidb-1","status_port":10080,"start_timestamp":7,"labels":{"zone":"a"}}`)
	alpha.Put(t, topologyPrefix+"tidb-2:4000/ttl", "1")
	last := alpha.Put(t, topologyPrefix+"unrelated", "x")
	testutil.Eventually(t, "the last write", func() bool {
		base, _ := m.Manager.View("alpha")
		return base.Prefixes[topologyPrefix].Revision >= last
	})
	require.Empty(t, view(t, m, "alpha").Backends)

	alpha.Put(t, topologyPrefix+"tidb-1:4000/ttl", "1")
	testutil.Eventually(t, "the backend", func() bool { return len(view(t, m, "alpha").Backends) == 1 })
	require.Equal(t, tidb.Backend{
		Address: "tidb-1:4000", Version: "8.5.0", GitHash: "abc", IP: "tidb-1",
		StatusPort: 10080, StartTimestamp: 7, Labels: map[string]string{"zone": "a"},
	},
		view(t, m, "alpha").Backends["tidb-1:4000"])

	before := view(t, m, "alpha")
	alpha.Delete(t, topologyPrefix+"tidb-1:4000/ttl")
	testutil.Eventually(t, "the backend's end", func() bool { return len(view(t, m, "alpha").Backends) == 0 })
	require.Len(t, before.Backends, 1, "a view handed out must not change")
}

func TestViewReportsMalformedCheckpoint(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 1)
	alpha.Put(t, checkpointKey, encode(100))
	m := startManager(t, configWith(fastOptions()), targetOf(alpha))
	awaitHealthy(t, m, "alpha")
	require.Equal(t, uint64(100), view(t, m, "alpha").Checkpoints["backup"])
	require.NoError(t, view(t, m, "alpha").Err)

	malformed := alpha.Put(t, checkpointKey, "seven b")
	testutil.Eventually(t, "an error", func() bool { return view(t, m, "alpha").Err != nil })
	v := view(t, m, "alpha")
	var err *tidb.MalformedError
	require.ErrorAs(t, v.Err, &err)
	require.Equal(t, checkpointKey, err.Key)
	require.Equal(t, "alpha", err.Cluster)
	require.Equal(t, malformed, err.Revision)
	require.Equal(t, uint64(100), v.Checkpoints["backup"])

	alpha.Put(t, checkpointKey, encode(200))
	awaitCheckpoint(t, m, "alpha", 200)
}

func TestIgnoredValueIsLoggedWithLocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		core, logs := observer.New(zap.WarnLevel)
		cfg := tidb.Config{Manager: manager.Config{Logger: zap.New(core)}}
		startManager(t, cfg, fakeTarget(alpha, "alpha"))
		synctest.Wait()
		alpha.Put(checkpointKey, "short")
		synctest.Wait()
		alpha.Put(topologyPrefix+"a:1/info", "{")
		time.Sleep(time.Minute)
		ignored := logs.FilterMessage("value ignored").All()
		require.Len(t, ignored, 2, "once each")
		for i, key := range []string{checkpointKey, topologyPrefix + "a:1/info"} {
			fields := ignored[i].ContextMap()
			require.Equal(t, "alpha", fields["cluster"])
			require.Equal(t, "http://m0", fields["endpoint"])
			require.Equal(t, key, fields["key"])
		}
	})
}

// When a key has a malformed value, the view keeps showing the key's last valid value, even after the cluster's endpoints have changed.
func TestLastValidValueSurvivesTargetChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		alpha.Put(checkpointKey, encode(7))
		time.Sleep(time.Second)
		alpha.Put(checkpointKey, "short")
		time.Sleep(time.Second)
		before, err := m.Cluster("alpha")
		require.NoError(t, err)
		target := fakeTarget(alpha, "alpha")
		target.Endpoints = target.Endpoints[1:]
		require.NoError(t, m.Apply(t.Context(), []manager.Target{target}))
		time.Sleep(10 * time.Second)
		_, err = before.View()
		require.ErrorIs(t, err, manager.ErrClusterGone, "the new target must have taken over")
		require.Equal(t, uint64(7), view(t, m, "alpha").Checkpoints["backup"])
	})
}

// When the manager is pointed at an etcd cluster with another id, it must show that cluster's checkpoint, although it was written at the
// same revision as the old one.
func TestNewClusterIDResetsCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, other := testcluster.StartFake(t, 1), testcluster.StartFake(t, 1)
		other.ClusterID = 2
		alpha.Put(checkpointKey, encode(7))
		other.Put(checkpointKey, encode(3))
		m := startManager(t, tidb.Config{}, fakeTarget(alpha, "alpha"))
		time.Sleep(time.Second)
		require.Equal(t, uint64(7), view(t, m, "alpha").Checkpoints["backup"])
		target := fakeTarget(other, "alpha")
		target.Endpoints = []string{"m0"}
		require.NoError(t, m.Apply(t.Context(), []manager.Target{target}))
		time.Sleep(time.Second)
		require.Equal(t, uint64(3), view(t, m, "alpha").Checkpoints["backup"])
	})
}

func TestOnChangeReceivesParsedViews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		var below int
		var shown []uint64
		var last error
		cfg := tidb.Config{
			Manager: manager.Config{
				Prefixes: []string{"/own/"}, OnChange: func(string, manager.View) { below++ },
			},
			OnChange: func(_ string, v tidb.View) {
				if c, ok := v.Checkpoints["backup"]; ok && (len(shown) == 0 || shown[len(shown)-1] != c) {
					shown = append(shown, c)
				}
				last = v.Err
			},
		}
		m := startManager(t, cfg, fakeTarget(alpha, "alpha"))
		for i := range uint64(5) {
			time.Sleep(time.Second)
			alpha.Put(checkpointKey, encode(i))
		}
		alpha.Put("/own/key", "x")
		time.Sleep(time.Second)
		mine, ok := m.Manager.View("alpha")
		require.True(t, ok)
		require.Equal(t, "x", mine.Prefixes["/own/"].Values["/own/key"].Value)
		require.NoError(t, m.Close())
		require.Equal(t, []uint64{0, 1, 2, 3, 4}, shown)
		require.Greater(t, below, 5)
		require.ErrorIs(t, last, manager.ErrClosed)
		_, ok = m.View("alpha")
		require.False(t, ok)
	})
}

func TestNewRejectsInvalidConfig(t *testing.T) {
	_, err := tidb.New(tidb.Config{StaleAfter: -1})
	require.ErrorContains(t, err, "stale after is negative: -1ns")
	_, err = tidb.New(tidb.Config{Manager: manager.Config{Prefixes: []string{topologyPrefix}}})
	require.ErrorContains(t, err, `prefix "/topology/tidb/" occurs twice`)
}

func TestPresetBRSetsTimeoutsAndKeepsProbe(t *testing.T) {
	require.Equal(t, 90*time.Second, tidb.PresetBR().IdleTimeout)
	require.False(t, tidb.PresetBR().WithoutProbe)
	complete, err := tidb.PresetBR().Complete()
	require.NoError(t, err)
	require.Equal(t, 15*time.Second, time.Duration(complete.Escalation)*complete.RequestTimeout)
}
