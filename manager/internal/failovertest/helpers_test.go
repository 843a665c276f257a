// The tests in this folder run package failover against real etcd, in virtual time. They are not in manager/failover, because users copy
// that folder, so it must not import the harness.
package failover_test

import (
	"context"
	"net"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager/failover"
)

// promised is the longest time that a client with failover.Protect may take to leave a faulty member.
const promised = 6 * time.Second

const key = "/key"

// client is an etcd client that uses failover.Protect. It records its log, and counts the calls that pass its gRPC interceptors.
type client struct {
	*clientv3.Client
	log *observer.ObservedLogs

	mu sync.Mutex
	// calls counts the gRPC calls by method name, such as "Watch".
	calls map[string]int
}

func open(t *testing.T, config clientv3.Config, interval ...time.Duration) *client {
	t.Helper()
	core, log := observer.New(zap.InfoLevel)
	c := &client{log: log, calls: make(map[string]int)}
	config.Logger = zap.New(core)
	config.DialOptions = append(config.DialOptions, grpc.WithChainUnaryInterceptor(c.countUnary))
	config.DialOptions = append(config.DialOptions, grpc.WithChainStreamInterceptor(c.countStream))
	c.Client = newClient(t, failover.Protect(config, interval...))
	return c
}

func newClient(t *testing.T, config clientv3.Config) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func (c *client) countUnary(
	ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	c.record(method)
	return next(ctx, method, in, out, cc, options...)
}

func (c *client) countStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	c.record(method)
	return next(ctx, desc, cc, method, options...)
}

func (c *client) record(method string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls[path.Base(method)]++
}

func (c *client) count(method string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls[method]
}

func (c *client) moves() []observer.LoggedEntry {
	return c.log.FilterMessageSnippet("leaving an etcd member").All()
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// requireDelivery writes key, and requires watch to deliver the event within limit. The time of the write counts towards the limit.
func requireDelivery(t *testing.T, etcd *etcdtest.Cluster, watch clientv3.WatchChan, limit time.Duration) {
	t.Helper()
	late := time.After(limit)
	began := time.Now()
	// Write another key first, because a member whose apply loop hangs may still send the event of the first write.
	etcd.Put("/other", "x")
	etcd.Put(key, "x")

	for {
		select {
		case response := <-watch:
			// Skip progress notifications, because package failover sends one when the watch moves to another member.
			if response.IsProgressNotify() {
				continue
			}
			require.Len(t, response.Events, 1, response.Err())
			require.LessOrEqual(t, time.Since(began), limit)
			return
		case <-late:
			t.Fatalf("the watch has shown no event for %v", limit)
		}
	}
}

// turnTo repeats a read until the member m answers. The client uses its members in turn, so its next request goes to the member after m.
func turnTo(t *testing.T, c *clientv3.Client, m *harness.Member) {
	t.Helper()
	for last := uint64(0); last != m.Status().ID; {
		response, err := c.Get(t.Context(), key)
		require.NoError(t, err)
		last = response.Header.MemberId
	}
}

// keepSending sends requests at a fixed rate per second until the test ends, as the callers of a service do.
func keepSending(t *testing.T, c *clientv3.Client, op clientv3.Op, rate int, timeout time.Duration) {
	var requests sync.WaitGroup
	t.Cleanup(requests.Wait)
	requests.Go(func() {
		for t.Context().Err() == nil {
			requests.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				_, _ = c.Do(ctx, op)
			})
			time.Sleep(time.Second / time.Duration(rate))
		}
	})
}

type dialer = func(ctx context.Context, address string) (net.Conn, error)

// simulatedDialer returns the dialer of the test's simulated network. It gets the dialer from gRPC, which passes it to every resolver.
func simulatedDialer(t *testing.T) dialer {
	t.Helper()
	found := make(chan dialer, 1)
	spy := manual.NewBuilderWithScheme("spy")
	spy.BuildCallback = func(_ resolver.Target, _ resolver.ClientConn, options resolver.BuildOptions) { found <- options.Dialer }
	conn, err := grpc.NewClient("spy:///", grpc.WithResolvers(spy), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	conn.Connect()
	return <-found
}

func hostPort(url string) string { return url[strings.LastIndex(url, "/")+1:] }

// behindBalancer replaces the endpoints in config with the address of a simulated load balancer, which sends each new connection to the
// next member. It returns a counter of the connections to the load balancer.
func behindBalancer(t *testing.T, config *clientv3.Config) *atomic.Int64 {
	t.Helper()
	const address = "balancer.invalid:2379"
	dial := simulatedDialer(t)
	members := config.Endpoints
	dials := new(atomic.Int64)

	config.Endpoints = []string{address}
	config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) {
		if to == address {
			to = hostPort(members[int(dials.Add(1)-1)%len(members)])
		}
		return dial(ctx, to)
	}))
	return dials
}
