package scenarios_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

// testCluster is one cluster of three members in virtual time. It runs without a scenario, a workload or any checks.
type testCluster struct {
	t       *testing.T
	timing  bound.Timing
	env     harness.Env
	running harness.Members
}

var memberNames = []string{"m1", "m2", "m3"}

// withCluster runs a test in virtual time, with a running cluster.
func withCluster(t *testing.T, test func(c *testCluster)) {
	t.Helper()
	e := virtual.New(t, 1)
	require.NoError(t, e.Run(func() {
		dir, err := os.MkdirTemp(e.Dir(), "stormwatch-lone-")
		require.NoError(t, err)
		defer os.RemoveAll(dir)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		env := harness.NewEnv(e.Timing(), filepath.Join(dir, "alpha"))
		defer env.Board.Close()
		require.NoError(t, os.Mkdir(env.Dir, 0o700))
		running, err := e.Start(ctx, harness.Spec{Name: "alpha", Members: len(memberNames)}, env)
		require.NoError(t, err)
		defer running.Close()
		test(&testCluster{t: t, timing: e.Timing(), env: env, running: running})
	}))
}

func (c *testCluster) target(options ...grpc.DialOption) manager.Target {
	target := manager.Target{Cluster: "alpha", DialOptions: append(c.running.DialOptions(1), options...)}
	for _, m := range memberNames {
		target.Endpoints = append(target.Endpoints, c.running.Endpoint(m))
	}
	return target
}

// hang blocks a member at the given failpoints, and returns a function that releases the member.
func (c *testCluster) hang(member string, points ...string) (heal func()) {
	var enabled []func()
	for _, p := range points {
		heal, err := c.env.Enable(context.Background(), c.running, "alpha", member, p, `return("hang")`)
		require.NoError(c.t, err)
		enabled = append(enabled, heal)
	}
	return func() {
		for _, heal := range enabled {
			heal()
		}
	}
}

// clientPoints are the failpoints between a member and its clients.
var clientPoints = []string{"client-accept", "client-read", "client-write"}

// peerPoints returns the failpoints between a member and its peers.
func peerPoints(member string) (points []string) {
	for _, m := range memberNames {
		if m != member {
			points = append(points, "peer-send/"+m, "peer-recv/"+m)
		}
	}
	return points
}

// withClient calls a function with a client of one member.
func (c *testCluster) withClient(member string, f func(ctx context.Context, client *clientv3.Client)) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{c.running.Endpoint(member)}, DialOptions: c.running.DialOptions(1), Logger: zap.NewNop(),
	})
	require.NoError(c.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	f(ctx, client)
}

func (c *testCluster) leads(member string) (leads bool) {
	c.withClient(member, func(ctx context.Context, client *clientv3.Client) {
		status, err := client.Status(ctx, c.running.Endpoint(member))
		require.NoError(c.t, err)
		leads = status.Leader == status.Header.MemberId
	})
	return leads
}

// connStats counts the connections that a client opens and closes.
type connStats struct{ opened, closed atomic.Int64 }

func (s *connStats) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (s *connStats) HandleRPC(context.Context, stats.RPCStats)                         {}
func (s *connStats) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

func (s *connStats) HandleConn(_ context.Context, event stats.ConnStats) {
	switch event.(type) {
	case *stats.ConnBegin:
		s.opened.Add(1)
	case *stats.ConnEnd:
		s.closed.Add(1)
	}
}

// If a client sends keepalive pings on a connection without a stream, etcd closes the connection with the GOAWAY too_many_pings. In this
// test the manager probes so rarely that two of its three connections are idle for minutes. They must stay open, and the manager must still
// leave a frozen member.
func TestIdleConnectionsSurviveAndDetectFreeze(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	withCluster(t, func(c *testCluster) {
		var seen connStats
		m, err := tidb.New(tidb.Config{Manager: manager.Config{
			Watch: manager.WatchOptions{ProbeInterval: 10 * time.Minute, SyncInterval: 24 * time.Hour},
		}})
		require.NoError(t, err)
		defer m.Close()
		require.NoError(t, m.Apply(context.Background(), []manager.Target{c.target(grpc.WithStatsHandler(&seen))}))
		idle := 21 * time.Minute // After this time, the manager has probed each of the other two members once.
		if testutil.IsNightly() {
			idle = time.Hour
		}
		time.Sleep(idle)
		require.Equal(t, int64(len(memberNames)), seen.opened.Load())
		require.Zero(t, seen.closed.Load())

		before, _ := m.View("alpha")
		member := memberNames[0]
		require.Contains(t, before.Endpoint, c.running.Endpoint(member))
		defer c.hang(member, append(peerPoints(member), clientPoints...)...)()
		// The probes are so rare that the idle timeout detects the frozen member first. The manager's next attempt, on another member, may
		// have to wait for an election.
		b := bound.Bounds{Timing: c.timing}
		time.Sleep(c.timing.IdleTimeout + b.Election() + b.Attach())
		after, _ := m.View("alpha")
		require.True(t, after.Healthy)
		require.NotEqual(t, before.Endpoint, after.Endpoint)
	})
}

// Closing the manager or removing a cluster while a member hangs must finish within the harness's bound, and leak nothing. The manager is
// configured as in the built-in scenarios, where it has one request timeout for its whole cleanup.
func TestManagerCleansUpWhileMemberHangs(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, fault := range []struct {
		name   string
		points func(member string) []string
		// settle makes the test wait for a new leader if the hung member was the leader. Without a leader, no lease can be revoked.
		settle bool
	}{
		{"is cut off from its clients", func(string) []string { return clientPoints }, false},
		{"is frozen", func(member string) []string { return append(peerPoints(member), clientPoints...) }, true},
		{"has a hung disk", func(string) []string { return []string{"wal-save"} }, true},
	} {
		for _, member := range memberNames {
			for name, end := range map[string]func(m *tidb.Manager) error{
				"Close leaks nothing":                func(m *tidb.Manager) error { return m.Close() },
				"removing the cluster leaks nothing": func(m *tidb.Manager) error { return m.Apply(context.Background(), nil) },
			} {
				t.Run(fmt.Sprintf("%s while %s %s", name, member, fault.name), func(t *testing.T) {
					if testutil.Delegated(t) {
						return
					}
					withCluster(t, func(c *testCluster) { endUnderFault(c, member, fault.points(member), fault.settle, end) })
				})
			}
		}
	}
}

func endUnderFault(c *testCluster, member string, points []string, settle bool, end func(*tidb.Manager) error) {
	t := c.t
	registration, err := tidb.ProxyInstance{Address: "10.0.0.8:6000"}.Registration()
	require.NoError(t, err)
	m, err := tidb.New(tidb.Config{Manager: manager.Config{
		Registration: registration, RegisterTimeout: c.timing.RequestTimeout, RegisterPause: c.timing.Heartbeat,
		CloseTimeout: c.timing.RequestTimeout,
	}})
	require.NoError(t, err)
	defer m.Close()
	var seen connStats
	require.NoError(t, m.Apply(context.Background(), []manager.Target{c.target(grpc.WithStatsHandler(&seen))}))
	time.Sleep(time.Minute)

	b := bound.Bounds{Timing: c.timing}
	led := c.leads(member)
	heal := c.hang(member, points...)
	if settle && led {
		time.Sleep(b.Election())
	}
	begun := time.Now()
	require.NoError(t, end(m))
	require.LessOrEqual(t, time.Since(begun), b.Close())
	time.Sleep(c.timing.Heartbeat)
	require.Equal(t, seen.opened.Load(), seen.closed.Load(), "connections")
	other := memberNames[0]
	if other == member {
		other = memberNames[1]
	}
	c.withClient(other, func(ctx context.Context, client *clientv3.Client) {
		leases, err := client.Leases(ctx)
		require.NoError(t, err)
		require.Empty(t, leases.Leases)
		keys, err := client.Get(ctx, "/topology/tiproxy/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
		require.NoError(t, err)
		require.Empty(t, keys.Kvs)
	})
	heal()
	require.NoError(t, m.Close())
}
