package manager_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

type registry struct{ *prometheus.Registry }

func newRegistry() registry { return registry{prometheus.NewPedanticRegistry()} }

// configWithMetrics returns the config of configWith, and makes the manager register its metrics with r.
func configWithMetrics(r registry, o guard.Options) manager.Config {
	cfg := configWith(o)
	cfg.Registerer = r
	return cfg
}

// sum adds up a metric's values over all series that have the given label values.
func (r registry) sum(t *testing.T, name string, labels ...string) (total float64) {
	t.Helper()
	families, err := r.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != name {
			continue
		}
		for _, metric := range family.GetMetric() {
			has := make(map[string]bool)
			for _, label := range metric.GetLabel() {
				has[label.GetValue()] = true
			}
			all := true
			for _, label := range labels {
				all = all && has[label]
			}
			if all {
				total += metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
			}
		}
	}
	return total
}

// names returns the names of all metrics that have values.
func (r registry) names(t *testing.T) (list []string) {
	t.Helper()
	families, err := r.Gather()
	require.NoError(t, err)
	for _, family := range families {
		list = append(list, family.GetName())
	}
	return list
}

func TestMetricsCountProbesAndReattaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		metrics := newRegistry()
		m := startManager(t, configWithMetrics(metrics, guard.Options{}), fakeTarget(alpha, "alpha"))
		time.Sleep(time.Minute + 500*time.Millisecond)
		require.ElementsMatch(t, manager.MetricNames, metrics.names(t))
		require.Equal(t, 1.0, metrics.sum(t, "stormwatch_manager_healthy", "alpha"))
		require.Equal(t, 60.0, metrics.sum(t, "stormwatch_manager_probes_total", "alpha", "complete"))
		require.Equal(t, 0.5, metrics.sum(t, "stormwatch_manager_staleness_seconds", "alpha"), "since the last probe")
		require.Zero(t, metrics.sum(t, "stormwatch_manager_reattaches_total"))

		// Each of the two watches has one stream on m0, which it leaves after about 11 s.
		alpha.Members[0].Stall()
		alpha.Put(jobKey, "1")
		time.Sleep(12 * time.Second)
		require.Equal(t, 2.0, metrics.sum(t, "stormwatch_manager_reattaches_total", "alpha", "stale"))
		require.Equal(t, 11.0, metrics.sum(t, "stormwatch_manager_probes_total", "alpha", "newer"))
		require.Equal(t, 1.0, metrics.sum(t, "stormwatch_manager_quarantined_endpoints", "alpha"))
		time.Sleep(31 * time.Second)
		require.Zero(t, metrics.sum(t, "stormwatch_manager_quarantined_endpoints", "alpha"))

		alpha.Members[1].DropProgress.Store(true)
		time.Sleep(11 * time.Second)
		require.Equal(t, 2.0, metrics.sum(t, "stormwatch_manager_idle_timeouts_total", "alpha"))
		require.Equal(t, 2.0, metrics.sum(t, "stormwatch_manager_reattaches_total", "alpha", "idle"))
		require.NoError(t, m.Apply(t.Context(), nil))
		require.Empty(t, metrics.names(t), "nothing is left of a removed cluster")
	})
}

func TestStalenessGrowsWhileProbesFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		metrics := newRegistry()
		startManager(t, configWithMetrics(metrics, guard.Options{}), fakeTarget(alpha, "alpha"))
		time.Sleep(10*time.Second + 100*time.Millisecond)
		alpha.Members[0].Hang.Store(true)
		time.Sleep(time.Minute)
		require.InDelta(t, 60.1, metrics.sum(t, "stormwatch_manager_staleness_seconds", "alpha"), 1)
		require.Zero(t, metrics.sum(t, "stormwatch_manager_healthy", "alpha"), "progress is still answered, but no probe")
		require.Greater(t, metrics.sum(t, "stormwatch_manager_probes_total", "unanswered"), 25.0)
		alpha.Members[0].Hang.Store(false)
		time.Sleep(3 * time.Second)
		require.Less(t, metrics.sum(t, "stormwatch_manager_staleness_seconds", "alpha"), 1.5)
	})
}

func TestStalenessWithoutProbeUsesLastResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		metrics := newRegistry()
		startManager(t, configWithMetrics(metrics, guard.Options{WithoutProbe: true}), fakeTarget(alpha, "alpha"))
		time.Sleep(time.Minute + time.Second)
		require.LessOrEqual(t, metrics.sum(t, "stormwatch_manager_staleness_seconds", "alpha"), 3.0)
	})
}

func TestCloseUnregistersMetrics(t *testing.T) {
	metrics := newRegistry()
	m, err := manager.New(configWithMetrics(metrics, guard.Options{}))
	require.NoError(t, err)
	_, err = manager.New(configWithMetrics(metrics, guard.Options{}))
	require.ErrorContains(t, err, "register metrics")
	require.NoError(t, m.Close())
	again, err := manager.New(configWithMetrics(metrics, guard.Options{}))
	require.NoError(t, err)
	require.NoError(t, again.Close())
}

func TestSecondCloseKeepsMetricsOfAnotherManager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metrics := newRegistry()
		cfg := configWithMetrics(metrics, guard.Options{})
		first := startManager(t, cfg)
		require.NoError(t, first.Close())

		startManager(t, cfg, fakeTarget(testcluster.StartFake(t, 1), "alpha"))
		require.NoError(t, first.Close())
		require.NotEmpty(t, metrics.names(t))
	})
}

func TestLogLinesHaveLocationFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		core, logs := observer.New(zap.InfoLevel)
		cfg := configWith(guard.Options{})
		cfg.Logger = zap.New(core)
		cfg.Registration = instance("one")
		m := startManager(t, cfg, fakeTarget(alpha, "alpha"))
		time.Sleep(time.Second)
		alpha.Members[0].Stall()
		alpha.Put(jobKey, "1")
		time.Sleep(12 * time.Second)
		for _, member := range alpha.Members {
			member.Hang.Store(true)
		}
		time.Sleep(time.Minute)
		require.NoError(t, m.Close())
		requireLogFields(t, logs, "watch attached to a member", "watch left its member", "registration is delayed",
			"registration remains until its lease expires")
	})
}

// requireLogFields checks that each message was logged, and that each of its log lines has the fields cluster, endpoint, key and elapsed.
func requireLogFields(t *testing.T, logs *observer.ObservedLogs, messages ...string) {
	t.Helper()
	for _, message := range messages {
		found := logs.FilterMessage(message).All()
		require.NotEmpty(t, found, message)
		for _, line := range found {
			fields := line.ContextMap()
			require.Equal(t, "alpha", fields["cluster"], message)
			require.NotEmpty(t, fields["endpoint"], message)
			require.NotEmpty(t, fields["key"], message)
			require.Contains(t, fields, "elapsed", message)
		}
	}
}

func TestMetricsArePerCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, beta, gamma := testcluster.StartFake(t, 3), testcluster.StartFake(t, 2), testcluster.StartFake(t, 1)
		metrics := newRegistry()
		targets := []manager.Target{fakeTarget(alpha, "alpha"), fakeTarget(beta, "beta"), fakeTarget(gamma, "gamma")}
		gamma.Members[0].Refuse.Store(true)
		startManager(t, configWithMetrics(metrics, guard.Options{}), targets...)
		time.Sleep(10*time.Second + 500*time.Millisecond)
		alpha.Members[0].Stall()
		alpha.Put(jobKey, "1")
		time.Sleep(12 * time.Second)
		of := func(name string, labels ...string) float64 {
			return metrics.sum(t, "stormwatch_manager_"+name, labels...)
		}
		require.Equal(t, 1.0, of("healthy", "alpha"))
		require.Equal(t, 1.0, of("healthy", "beta"))
		require.Zero(t, of("healthy", "gamma"))
		require.Equal(t, 1.0, of("quarantined_endpoints", "alpha"))
		require.Zero(t, of("quarantined_endpoints", "beta"))
		require.Equal(t, 2.0, of("reattaches_total", "alpha"))
		require.Zero(t, of("reattaches_total", "beta"))
		require.Equal(t, 22.0, of("probes_total", "beta", "complete"))
		require.Zero(t, of("probes_total", "gamma"))
		require.Equal(t, 0.5, of("staleness_seconds", "beta"))
		require.Positive(t, of("reattaches_total", "gamma", "not-attached"))
		require.Equal(t, of("reattaches_total", "gamma"), of("reattaches_total", "gamma", "not-attached"))
	})
}

func TestMetricsCountBrokenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		metrics := newRegistry()
		startManager(t, configWithMetrics(metrics, guard.Options{IdleTimeout: time.Hour, WithoutProbe: true}), fakeTarget(alpha, "alpha"))
		time.Sleep(time.Second)
		// A frozen member answers no pings, so gRPC's keepalive closes the connection, which breaks one stream of each watch.
		alpha.Members[0].Freeze()
		time.Sleep(30 * time.Second)
		require.Equal(t, 2.0, metrics.sum(t, "stormwatch_manager_reattaches_total", "alpha", "broken"))
		require.Equal(t, 2.0, metrics.sum(t, "stormwatch_manager_reattaches_total"))
	})
}
