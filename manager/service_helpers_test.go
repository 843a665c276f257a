package manager_test

import (
	"context"
	"fmt"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

// The tests in the files service_*.go use the manager as a service would: with its default timing, in virtual time, and behind balancers,
// proxies and slow links.

const (
	prefix = "/settings/"
	key    = prefix + "mode"
	ownKey = "/instances/1"
)

var (
	oneMember = etcdtest.Options{Members: 1}
	withLogin = etcdtest.Options{Auth: true}
	secured   = etcdtest.Options{Auth: true, TLS: true}
)

// service is a manager of one cluster that watches prefix and registers ownKey.
type service struct {
	*manager.Manager
	t *testing.T
}

func start(t *testing.T, target manager.Target) service {
	m, err := manager.New(manager.Config{Prefixes: []string{prefix}, Registration: registration(ownKey)})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close()) })

	s := service{m, t}
	s.reload(target)
	return s
}

func registration(keys ...string) manager.Registration {
	r := manager.Registration{Heartbeat: "/heartbeats/1"}
	for _, key := range keys {
		r.Keys = append(r.Keys, manager.KeyValue{Key: key, Value: "here"})
	}
	return r
}

func serviceTarget(etcd *etcdtest.Cluster, members ...*harness.Member) manager.Target {
	cfg := etcd.Config(members...)
	return manager.Target{Cluster: "alpha", Endpoints: cfg.Endpoints, TLS: cfg.TLS, Username: cfg.Username, Password: cfg.Password}
}

func (s service) reload(target manager.Target) {
	require.NoError(s.t, s.Apply(s.t.Context(), []manager.Target{target}))
}

func (s service) view() manager.View {
	v, _ := s.View("alpha")
	return v
}

func (s service) values() map[string]guard.Value { return s.view().Prefixes[prefix].Values }

// requireValue requires that the manager's view is healthy, and that key has the value want in the view.
func (s service) requireValue(want string) {
	s.t.Helper()
	require.Equal(s.t, want, s.values()[key].Value, s.view().Err)
	require.True(s.t, s.view().Healthy, s.view().Err)
}

func (s service) handle() *manager.Cluster {
	c, err := s.Cluster("alpha")
	require.NoError(s.t, err)
	return c
}

func (s service) client() *clientv3.Client {
	client, err := s.handle().Client(s.t.Context())
	require.NoError(s.t, err)
	return client
}

func put(t *testing.T, client *clientv3.Client, key, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := client.Put(ctx, key, value)
	require.NoError(t, err)
}

func putMany(t *testing.T, etcd *etcdtest.Cluster, count int) {
	var puts []clientv3.Op
	for n := range count {
		puts = append(puts, clientv3.OpPut(fmt.Sprint(prefix, n), "x"))
	}

	client := etcd.DirectClient()
	for batch := range slices.Chunk(puts, 100) {
		_, err := client.Txn(t.Context()).Then(batch...).Commit()
		require.NoError(t, err)
	}
}

// countCalls adds an interceptor to target, and returns the interceptor's count of the calls of the gRPC method name, such as "Range".
func countCalls(target *manager.Target, name string) *atomic.Int64 {
	var calls atomic.Int64
	target.DialOptions = append(target.DialOptions, grpc.WithChainUnaryInterceptor(func(
		ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if path.Base(method) == name {
			calls.Add(1)
		}
		return invoke(ctx, method, req, reply, cc, opts...)
	}))
	return &calls
}
