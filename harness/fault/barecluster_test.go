package fault_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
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
	direct      harness.Direct
	firstLeader *harness.Member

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
		c := &bareCluster{Cluster: alpha, t: t, world: world, firstLeader: alpha.Leader()}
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
	// With gRPC's long backoff, a client would not notice that a member has come back too early.
	everySecond := backoff.Config{BaseDelay: time.Second, MaxDelay: time.Second}
	redial := grpc.ConnectParams{Backoff: everySecond, MinConnectTimeout: 20 * time.Second}
	config.DialOptions = []grpc.DialOption{grpc.WithConnectParams(redial)}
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

// begin begins a fault, or pauses the workload.
func (c *bareCluster) begin(text string) (heal func() error, err error) {
	if text == rest {
		resume, err := (*cluster.Cluster)(c.Cluster).TryPauseLoad()
		return func() error { resume(); return nil }, err
	}
	f, err := fault.Parse(text)
	if err != nil {
		return nil, err
	}
	return c.world.BeginFault(f)
}

// awaitKey blocks until the first leader has applied a write of key, even if that member restarts meanwhile.
func (c *bareCluster) awaitKey(ctx context.Context, key string) error {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		direct, err := c.firstLeader.Direct()
		if err != nil {
			continue // the member is down
		}
		if r := <-direct.Watch(ctx, key, clientv3.WithRev(1)); len(r.Events) > 0 {
			return nil
		}
	}
	return ctx.Err()
}
