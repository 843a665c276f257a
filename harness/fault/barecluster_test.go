package fault_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// bareCluster is a cluster in virtual time for the tests of pairs of faults. They cannot use package etcdtest, which fails a test if a
// fault gets no message: the first fault of a pair may hold back every message of the second.
type bareCluster struct {
	*harness.Cluster
	t     *testing.T
	world *harness.BareWorld
	// direct is a client of the leader that bypasses the faults on clients.
	direct harness.Direct

	mu      sync.Mutex
	clients []*clientv3.Client
}

// runBare calls body with a cluster of three members.
func runBare(t *testing.T, tls bool, body func(*bareCluster)) {
	engine := virtual.New(t, *seed)
	err := engine.Run(func() {
		world, err := harness.OpenBareWorld(engine, *seed, func(err error) { t.Error(err) })
		require.NoError(t, err)
		defer func() { assert.NoError(t, world.Close()) }()

		alpha, err := world.StartCluster(harness.Spec{Name: "alpha", Members: 3, TLS: tls})
		require.NoError(t, err)
		cluster.AddClient((*cluster.Cluster)(alpha), 1)
		c := &bareCluster{Cluster: alpha, t: t, world: world}
		c.direct, err = alpha.Leader().Direct()
		require.NoError(t, err)

		body(c)
		for _, client := range c.clients {
			_ = client.Close() // returns the error of the client's cancelled context
		}
	})
	require.NoError(t, err)
}

// client returns a new client of one member.
func (c *bareCluster) client(m *harness.Member) *clientv3.Client {
	config := clientv3.Config{Endpoints: []string{members.Alias(m.Endpoint(), 1)}, Logger: zap.NewNop()}
	if c.Certificates() != nil {
		config.TLS = c.Certificates().Client().Clone()
	}
	client, err := clientv3.New(config)
	require.NoError(c.t, err)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients = append(c.clients, client)
	return client
}
