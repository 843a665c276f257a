package manager_test

import (
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

const (
	servicePrefix = "/services/"
	jobPrefix     = "/jobs/"
	jobKey        = jobPrefix + "backup"
	ownPrefix     = "/instances/"
)

// fastConfig returns a config with short timeouts, for tests in real time whose etcd clusters have an election timeout of 500 ms.
func fastConfig() manager.Config {
	return manager.Config{
		Prefixes: []string{servicePrefix, jobPrefix},
		Watch: guard.Options{
			ProgressInterval: 300 * time.Millisecond,
			IdleTimeout:      5 * time.Second,
			ProbeInterval:    200 * time.Millisecond,
			ProbeGrace:       400 * time.Millisecond,
			RequestTimeout:   time.Second,
			BackoffCap:       300 * time.Millisecond,
			SyncInterval:     500 * time.Millisecond,
		},
		LeaseTTL:        6 * time.Second,
		RefreshInterval: 500 * time.Millisecond,
		RegisterTimeout: time.Second,
		RegisterPause:   100 * time.Millisecond,
		CloseTimeout:    2 * time.Second,
	}
}

// configWith returns a config with the given watch options and otherwise the default timeouts, for tests in virtual time.
func configWith(o guard.Options) manager.Config {
	return manager.Config{Prefixes: []string{servicePrefix, jobPrefix}, Watch: o}
}

// instance returns the keys with which a service instance of the given name registers itself in etcd.
func instance(name string) manager.Registration {
	return manager.Registration{
		Keys: []manager.KeyValue{{Key: ownPrefix + name + "/info", Value: "I am " + name}}, Heartbeat: ownPrefix + name + "/ttl",
	}
}

func startManager(t *testing.T, cfg manager.Config, targets ...manager.Target) *manager.Manager {
	t.Helper()
	m, err := manager.New(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	require.NoError(t, m.Apply(t.Context(), targets))
	return m
}

// targetOf returns the manager.Target that connects to the real etcd cluster c.
func targetOf(c *testcluster.Cluster) manager.Target {
	return manager.Target{Cluster: c.Name, Endpoints: c.Hosts(), DialOptions: c.DialOptions()}
}

func fakeTarget(c *testcluster.Fake, name string) manager.Target {
	return manager.Target{Cluster: name, Endpoints: c.Endpoints(), DialOptions: c.DialOptions()}
}

func view(t *testing.T, m *manager.Manager, cluster string) manager.View {
	t.Helper()
	v, ok := m.View(cluster)
	require.True(t, ok, "cluster %q is not managed", cluster)
	return v
}

// job returns the value of jobKey in the view v, or "" if the view lacks that key.
func job(v manager.View) string { return v.Prefixes[jobPrefix].Values[jobKey].Value }

func awaitHealthy(t *testing.T, m *manager.Manager, cluster string) {
	t.Helper()
	testutil.Eventually(t, cluster+" healthy", func() bool { return view(t, m, cluster).Healthy })
}

func awaitJob(t *testing.T, m *manager.Manager, cluster, want string) {
	t.Helper()
	testutil.Eventually(t, "job "+want+" of "+cluster, func() bool { return job(view(t, m, cluster)) == want })
}

func requireNoLeaks(t *testing.T, clusters ...*testcluster.Cluster) {
	t.Helper()
	// Poll for the goroutines to end, because a goroutine can still be running for a moment after it has signaled that it is done.
	testutil.Eventually(t, "no goroutine", func() bool { return len(testcluster.Goroutines()) == 0 })
	for _, c := range clusters {
		require.Zero(t, c.Network.Open(), "open connections to %s", c.Name)
	}
}

func canceledContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func urls(t *testing.T, raw string) []url.URL {
	t.Helper()
	u, err := url.Parse(raw)
	require.NoError(t, err)
	return []url.URL{*u}
}

// refusingAddress returns an address that this process has reserved, and at which nothing listens.
func refusingAddress(t testing.TB) string {
	t.Helper()
	address, err := proc.RefusingAddress()
	require.NoError(t, err)
	return address
}
