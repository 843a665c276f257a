package testcluster

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Cluster adapts a cluster of the embedded engine to the manager's tests.
type Cluster struct {
	traffic
	Name    string
	Members []*Member
	Admin   *clientv3.Client
	Network *Network

	running harness.Members
	env     harness.Env
}

// Member is a member of a Cluster. Host is its client address.
type Member struct {
	Host    string
	name    string
	cluster *Cluster
}

// StartCluster starts a cluster of 1, 3 or 5 members on loopback. It stops when the test ends.
func StartCluster(t testing.TB, name string, size int) *Cluster {
	t.Helper()
	return StartClusterOn(t, name, FreeHosts(t, size))
}

// StartClusterOn is StartCluster with the given client addresses.
func StartClusterOn(t testing.TB, name string, hosts []string) *Cluster {
	t.Helper()
	spec := harness.Spec{Name: name, Members: len(hosts)}
	require.NoError(t, spec.Check())
	e := embedded.Engine{Client: func(_, member string) string { return hosts[slices.Index(spec.Names(), member)] }}
	c := &Cluster{Name: name, Network: NewNetwork(), env: harness.NewEnv(e.Timing(), t.TempDir())}
	t.Cleanup(c.env.Board.Close)
	c.env.Died = func(member string, cause error) { t.Errorf("member %s of %s died: %v", member, name, cause) }
	var err error
	c.running, err = e.Start(t.Context(), spec, c.env)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.running.Close()) })
	for i, member := range spec.Names() {
		c.Members = append(c.Members, &Member{Host: hosts[i], name: member, cluster: c})
	}
	c.Admin, err = clientv3.New(clientv3.Config{Endpoints: c.Hosts()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Admin.Close() })
	return c
}

// Hosts returns the client addresses of all members.
func (c *Cluster) Hosts() []string {
	var hosts []string
	for _, m := range c.Members {
		hosts = append(hosts, m.Host)
	}
	return hosts
}

// DialOptions make a client dial through the cluster's network, and record its traffic.
func (c *Cluster) DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithContextDialer(c.Network.Dial), grpc.WithStatsHandler(&c.traffic)}
}

// At returns the member with an endpoint, with or without a scheme.
func (c *Cluster) At(t testing.TB, endpoint string) *Member {
	t.Helper()
	for _, m := range c.Members {
		if endpoint == m.Host || endpoint == "http://"+m.Host {
			return m
		}
	}
	require.Failf(t, "unknown endpoint", "%q", endpoint)
	return nil
}

// Leader waits for a leader and returns it.
func (c *Cluster) Leader(t testing.TB) *Member {
	t.Helper()
	var leader *Member
	testutil.Eventually(t, "a leader", func() bool {
		i := slices.IndexFunc(c.Members, func(m *Member) bool { return c.running.Status(m.name).Leads() })
		if i >= 0 {
			leader = c.Members[i]
		}
		return i >= 0
	})
	return leader
}

// Put returns the revision of the write.
func (c *Cluster) Put(t testing.TB, key, value string) int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	defer cancel()
	resp, err := c.Admin.Put(ctx, key, value)
	require.NoError(t, err)
	return resp.Header.Revision
}

// Delete deletes a key.
func (c *Cluster) Delete(t testing.TB, key string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	defer cancel()
	_, err := c.Admin.Delete(ctx, key)
	require.NoError(t, err)
}

// Keys returns the keys under a prefix.
func (c *Cluster) Keys(t testing.TB, prefix string) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	defer cancel()
	resp, err := c.Admin.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	require.NoError(t, err)
	keys := []string{}
	for _, kv := range resp.Kvs {
		keys = append(keys, string(kv.Key))
	}
	return keys
}

// Leases returns all leases of the cluster.
func (c *Cluster) Leases(t testing.TB) []clientv3.LeaseStatus {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	defer cancel()
	resp, err := c.Admin.Leases(ctx)
	require.NoError(t, err)
	return resp.Leases
}

// Kill stops the member abruptly. Admin stops using it first, since clientv3 does not retry a write on a connection that was reset.
func (m *Member) Kill(t testing.TB) {
	t.Helper()
	c := m.cluster
	c.Admin.SetEndpoints(slices.DeleteFunc(c.Admin.Endpoints(), func(host string) bool { return host == m.Host })...)
	require.NoError(t, c.running.Kill(t.Context(), m.name))
}

// HangDisk blocks writes to the member's log until heal is called or the test ends.
func (m *Member) HangDisk(t testing.TB) (heal func()) {
	t.Helper()
	return m.inject(t, "wal-save", `return("hang")`)
}

// Withhold drops the member's watch events until the test ends.
func (m *Member) Withhold(t testing.TB) {
	t.Helper()
	m.inject(t, "watch-event", `return("drop")`)
}

func (m *Member) inject(t testing.TB, failpoint, terms string) (heal func()) {
	t.Helper()
	c := m.cluster
	heal, err := c.env.Enable(t.Context(), c.running, c.Name, m.name, failpoint, terms)
	require.NoError(t, err)
	t.Cleanup(heal)
	return heal
}
