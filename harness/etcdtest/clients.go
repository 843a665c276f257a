package etcdtest

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/direct"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// Instance returns a handle on the same cluster for another instance of the code under test. The handle has its own endpoints, so a fault
// can target its clients by number: fault.BlackholeManager(etcd.Cluster(), 2) cuts off only etcd.Instance(2). The Cluster that a test
// begins with is instance 1.
func (c *Cluster) Instance(number int) *Cluster {
	c.fixture.t.Helper()
	if number < 1 || number > point.Managers {
		c.fixture.t.Fatalf("etcdtest: instance %d: want a number from 1 to %d", number, point.Managers)
	}
	return c.fixture.instance(c.cluster, number)
}

// Endpoints returns the client URLs of the given members, or of all.
func (c *Cluster) Endpoints(members ...*harness.Member) []string {
	c.fixture.t.Helper()
	if len(members) == 0 {
		members = c.cluster.Members()
	}
	var endpoints []string
	for _, m := range members {
		endpoint, err := c.endpoint(m)
		c.fixture.must(err)
		endpoints = append(endpoints, endpoint)
	}
	return endpoints
}

func (c *Cluster) endpoint(m *harness.Member) (string, error) {
	switch {
	case m.Cluster() != c.cluster:
		return "", fmt.Errorf("%s is no member of this cluster: ask its own cluster for its endpoint", m)
	case c.proxy != nil:
		return c.proxy(m.Name())
	}
	return members.Alias(m.Endpoint(), c.client), nil
}

// Config returns a client configuration for the given members, or for all members if none is given. It sets Endpoints, TLS if [Options.TLS]
// is set, and Username and Password if [Options.Auth] is set. Its Logger discards the log. For code that takes PEM files, call
// etcd.Cluster().Certificates().ClientFiles().
func (c *Cluster) Config(members ...*harness.Member) clientv3.Config {
	c.fixture.t.Helper()
	config := anonymousConfig(c.cluster, c.Endpoints(members...)...)
	config.Username, config.Password = cluster.Login((*cluster.Cluster)(c.cluster))
	return config
}

// anonymousConfig returns a configuration without a login. c is nil for endpoints that no cluster has.
func anonymousConfig(c *harness.Cluster, endpoints ...string) clientv3.Config {
	config := clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()}
	if c != nil && c.Certificates() != nil {
		config.TLS = c.Certificates().Client().Clone()
	}
	return config
}

// connectLike returns a new connection to the first endpoint of the connection other.
func (f *fixture) connectLike(other *grpc.ClientConn) *grpc.ClientConn {
	config := anonymousConfig(f.clusterOf(other), path.Base(other.Target()))
	return f.newClient(config).ActiveConnection()
}

// Client returns a new client with [Cluster.Config] and clientv3's defaults. The test need not close it. Its first login bypasses the
// faults, since Client cannot return an error.
func (c *Cluster) Client(members ...*harness.Member) *clientv3.Client {
	c.fixture.t.Helper()
	config := c.Config(members...)
	if (*cluster.Cluster)(c.cluster).Auth() {
		config.DialOptions = []grpc.DialOption{grpc.WithChainUnaryInterceptor(c.directLogin())}
	}
	return c.fixture.newClient(config)
}

// directLogin returns an interceptor that sends a client's first login directly to the cluster, where no fault on clients can fail it.
func (c *Cluster) directLogin() grpc.UnaryClientInterceptor {
	var done atomic.Bool
	return func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
		login, ok := in.(*pb.AuthenticateRequest)
		if !ok || done.Swap(true) {
			return next(ctx, method, in, out, cc, o...)
		}

		c.request("log in as", login.Name, func(ctx context.Context, d harness.Direct) error {
			response, err := d.Authenticate(ctx, login.Name, login.Password)
			if err == nil {
				out.(*pb.AuthenticateResponse).Token = response.Token
			}
			// A fault has turned authentication off, so the client needs no token.
			if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
				return nil
			}
			return err
		})
		return nil
	}
}

// DirectClient returns a new client for a test's setup and assertions. Its requests bypass the faults on clients, are not ordered by
// [Cluster.Race], and have the rights of root. It has no endpoints and no gRPC connection. Its reads, writes, watches and leases move to a
// working member, and wait up to a minute for an election; its other calls always use the same member. The test need not close it.
func (c *Cluster) DirectClient() *clientv3.Client {
	c.fixture.t.Helper()
	router := direct.Router{Cluster: c.cluster}
	if c.fixture.chaos != nil {
		router.HoldFaults = c.fixture.chaos.HoldIncidents
	}
	client, err := router.Client()
	c.fixture.must(err)
	c.fixture.addClient(client)
	return client
}
