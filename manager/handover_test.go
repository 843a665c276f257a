package manager_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

func pointAlphaAt(t *testing.T, m *manager.Manager, endpoints []string) {
	t.Helper()
	require.NoError(t, m.Apply(t.Context(), []manager.Target{{Cluster: "alpha", Endpoints: endpoints}}))
}

// soleGauge returns the value of the named gauge. The manager must have only one cluster, so that the gauge has only one series.
func soleGauge(t *testing.T, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() == "stormwatch_manager_"+name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// The test points the manager at a member whose watch events are always a few writes behind those of the old member. The manager must still
// switch, and its view must not go back. The second watched prefix gets no writes, so its revision stands still.
func TestHandoverToSlowerMemberUnderWrites(t *testing.T) {
	for name, options := range map[string]guard.Options{
		"switches members and undoes no write with the default options": {},
		"switches members and undoes no write without probes":           {WithoutProbe: true},
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				slow := etcd.Cluster().Followers()[0]
				etcd.Inject(fault.DelayWatch(slow, 70*time.Millisecond))
				var last guard.Snapshot
				cfg := configWith(options)
				cfg.OnChange = func(_ string, v manager.View) {
					if s, ok := v.Prefixes[jobPrefix]; ok {
						assert.GreaterOrEqual(t, s.Revision, last.Revision)
						assert.GreaterOrEqual(t, len(s.Values), len(last.Values), "a write was undone")
						last = s
					}
				}
				m := startManager(t, cfg)
				pointAlphaAt(t, m, etcd.Endpoints(etcd.Leader()))
				time.Sleep(2500 * time.Millisecond)

				const writes = 120
				client := etcd.Client(etcd.Leader())
				for i := range writes {
					if i == 10 {
						pointAlphaAt(t, m, etcd.Endpoints(slow))
					}
					_, err := client.Put(t.Context(), fmt.Sprint(jobPrefix, i), "x")
					require.NoError(t, err)
					time.Sleep(20 * time.Millisecond)
				}
				require.Nil(t, view(t, m, "alpha").Pending)

				time.Sleep(time.Second)
				v := view(t, m, "alpha")
				require.NoError(t, m.Close())
				require.Zero(t, v.History)
				require.Len(t, v.Prefixes[jobPrefix].Values, writes)
				require.Equal(t, v.Prefixes[jobPrefix].Values, last.Values)
			})
		})
	}
}

func TestPendingTargetShowsUntilItServes(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, first *etcdtest.Cluster) {
		second := first.StartAnother("beta")
		first.Put(jobKey, "first")
		second.Put(jobKey, "second")
		heal := second.Inject(fault.Refuse(second.Leader()))
		registry := prometheus.NewRegistry()
		m := startManager(t, manager.Config{Prefixes: []string{jobPrefix}, Registerer: registry})
		pointAlphaAt(t, m, first.Endpoints())
		time.Sleep(time.Second)

		pointAlphaAt(t, m, second.Endpoints())
		time.Sleep(10 * time.Second)
		v := view(t, m, "alpha")
		require.Equal(t, "first", job(v))
		require.Equal(t, second.Endpoints(), v.Pending.Endpoints)
		require.Error(t, v.Pending.Err)
		require.InDelta(t, 10, soleGauge(t, registry, "target_pending_seconds"), 0.1)

		pointAlphaAt(t, m, first.Endpoints())
		require.Nil(t, view(t, m, "alpha").Pending, "the change was taken back")

		heal()
		pointAlphaAt(t, m, second.Endpoints())
		time.Sleep(5 * time.Second)
		v = view(t, m, "alpha")
		require.Equal(t, "second", job(v))
		require.Equal(t, 1, v.History)
		require.Nil(t, v.Pending)
		require.Zero(t, soleGauge(t, registry, "target_pending_seconds"))
	}, etcdtest.Options{Members: 1})
}

func TestBacklogMetricCountsWaitingChanges(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		registry := prometheus.NewRegistry()
		m := startManager(t, manager.Config{Prefixes: []string{jobPrefix}, Registerer: registry, OnChange: func(_ string, v manager.View) {
			if job(v) == "0" {
				time.Sleep(10 * time.Second)
			}
		}})
		pointAlphaAt(t, m, etcd.Endpoints())
		time.Sleep(3 * time.Second)

		for i := range 5 {
			etcd.Put(jobKey, fmt.Sprint(i))
			time.Sleep(time.Second)
		}
		require.EqualValues(t, 5, soleGauge(t, registry, "onchange_backlog"))

		time.Sleep(10 * time.Second)
		require.Zero(t, soleGauge(t, registry, "onchange_backlog"))
	}, etcdtest.Options{Members: 1})
}

// The manager loses contact with one member and is then pointed at another, where the watched key has been overwritten since. The current
// keys cannot show whether the cluster was restored from a backup, so the manager must look for a write that it saw earlier.
func TestHandoverChecksKnownWrite(t *testing.T) {
	for name, test := range map[string]struct {
		fault   func(*harness.Cluster) fault.Fault
		history int
	}{
		"counts a restore that has undone a write that the manager saw":          {fault.Restore, 1},
		"counts no restore if the write that the manager saw was only compacted": {fault.Compact, 0},
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				etcd.Put(jobKey, "saved")
				etcd.Inject(fault.Backup(etcd.Cluster()))
				etcd.Put(jobKey, "known")
				etcd.Put("/elsewhere", "")
				members := etcd.Cluster().Members()
				m := startManager(t, configWith(guard.Options{WithoutSync: true}))
				pointAlphaAt(t, m, etcd.Endpoints(members[0]))
				time.Sleep(3 * time.Second)

				etcd.Inject(fault.Blackhole(members[0]))
				etcd.Inject(test.fault(etcd.Cluster()))
				for range 5 {
					etcd.Put(jobKey, "afterwards")
				}
				pointAlphaAt(t, m, etcd.Endpoints(members[1]))
				time.Sleep(5 * time.Second)

				v := view(t, m, "alpha")
				require.Equal(t, "afterwards", job(v))
				require.Equal(t, test.history, v.History)
			})
		})
	}
}
