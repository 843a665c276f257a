package guard

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// connectParams make a client reconnect quickly. With gRPC's default backoff cap of 120 s, a client that could not reach a member for a few
// minutes may not try it again until minutes after the member, or another one at the same address, is back. TiDB BR had an incident of this
// kind with an old leader.
//
// While gRPC backs off, requests fail immediately, and then the watch's reader backs off too. When the reader expects a large snapshot, the
// two pauses add up, so MaxDelay is kept below the request timeout.
//
// MinConnectTimeout is the minimum time allowed for a connection attempt, including TLS. Below 3 s, a slow but working link may never
// connect. Above it, an address that drops packets delays the next attempt too long.
var connectParams = grpc.ConnectParams{
	Backoff: grpcbackoff.Config{
		BaseDelay:  time.Second,
		Multiplier: 1.1,
		Jitter:     0.1,
		MaxDelay:   1500 * time.Millisecond,
	},
	MinConnectTimeout: 3 * time.Second,
}

// callOptions are for requests that bypass clientv3's own interfaces, which wait for a connection until their deadline. With these options
// a request fails as soon as the connection is refused, so that the next member can be tried at once. Responses may be of any size.
var callOptions = grpc.WithDefaultCallOptions(grpc.WaitForReady(false), grpc.MaxCallRecvMsgSize(math.MaxInt32))

// memberClient is the etcd client for one endpoint. There is one client per endpoint, so that the pool, not gRPC's balancer, decides which
// member serves a request.
type memberClient struct {
	cfg         Config
	ctx         context.Context
	cancel      context.CancelFunc
	tasks       sync.WaitGroup
	connections connections
	// expected is the id that the server must have; zero if any will do.
	expected serverID
	// logins points to the pool's count of successful logins.
	logins *atomic.Int64
	// fastest is the shortest time in which a request was answered, in nanoseconds.
	fastest atomic.Int64

	// created is closed when client and err are set.
	created chan struct{}
	client  *clientv3.Client
	err     error

	// last is the session of the most recent connection whose server has reported its ids.
	last atomic.Pointer[session]
	// mu guards the start of a login.
	mu sync.Mutex
}

// newMemberClient creates a client in the background, since the caller's dial options may make that block. The caller must close it.
func newMemberClient(p *pool, m *member) *memberClient {
	c := &memberClient{cfg: p.cfg, expected: m.expected, logins: &p.logins, created: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.fastest.Store(int64(p.cfg.Options.ProbeTimeout / 2))
	config := p.cfg.etcdConfig(c.ctx, []string{m.endpoint}, &c.connections,
		grpc.WithPerRPCCredentials(requestGate{c}), grpc.WithChainUnaryInterceptor(c.interceptUnary, limitLogins(p.cfg)))
	config.DialOptions = append(config.DialOptions, callOptions)

	c.tasks.Go(func() {
		defer close(c.created)
		c.client, c.err = clientv3.New(config)
		if c.err == nil {
			c.tasks.Go(func() { c.notifyReconnections(p) })
		}
	})
	return c
}

// notifyReconnections notifies the pool of each dial that succeeds after a failed one. gRPC's backoff limits how often that happens.
func (c *memberClient) notifyReconnections(p *pool) {
	conn := c.client.ActiveConnection()
	hasFailed := false
	for {
		state := conn.GetState()
		switch {
		case state == connectivity.TransientFailure:
			hasFailed = true
		case state == connectivity.Ready && hasFailed:
			hasFailed = false
			p.markReconnected()
		}

		if !conn.WaitForStateChange(c.ctx, state) {
			return
		}
	}
}

// broken reports whether the client could not be created.
func (c *memberClient) broken() bool { return isClosed(c.created) && c.err != nil }

func (c *memberClient) kv() pb.KVClient { return pb.NewKVClient(c.client.ActiveConnection()) }

// etcdConfig returns the configuration of a client without a login. As in clientv3, the first endpoint decides whether it uses TLS.
func (c Config) etcdConfig(ctx context.Context, endpoints []string, conns *connections, options ...grpc.DialOption) clientv3.Config {
	options = append(options, grpc.WithConnectParams(connectParams))
	options = append(options, c.DialOptions...)
	options = append(options, grpc.WithTransportCredentials(&trackingCredentials{c.credentials(endpoints[0]), conns}))
	return clientv3.Config{
		Context:              ctx,
		Endpoints:            endpoints,
		DialKeepAliveTime:    c.Options.KeepAliveTime,
		DialKeepAliveTimeout: c.Options.KeepAliveTimeout,
		DialOptions:          options,
		Logger:               clientLogger(c.Logger),
	}
}

// credentials returns the configured credentials, or else the ones clientv3 would choose for the endpoint.
func (c Config) credentials(endpoint string) credentials.TransportCredentials {
	scheme, _, _ := strings.Cut(endpoint, "://")
	switch {
	case scheme == "http" || (scheme == "unix" && c.TLS == nil):
		return insecure.NewCredentials()
	case c.Credentials != nil && scheme != "unix":
		return c.Credentials
	case c.TLS != nil || scheme == "https" || scheme == "unixs":
		return credentials.NewTLS(c.TLS)
	default:
		return insecure.NewCredentials()
	}
}

// downgradesTLS reports whether an advertised endpoint is unsafe to use: it is plaintext, while every configured endpoint uses TLS.
func (c Config) downgradesTLS(endpoint string) bool {
	plain := func(endpoint string) bool { return c.credentials(endpoint).Info().SecurityProtocol == "insecure" }
	return plain(endpoint) && !slices.ContainsFunc(c.Endpoints, plain)
}

// CloseGrace is how long [Client.Close] waits for gRPC to close its connections before it cuts them. gRPC itself would wait
// 5 s for a member that reads nothing.
const CloseGrace = 250 * time.Millisecond

// close closes the client and its connections, even if it is still being created. It blocks for at most CloseGrace.
func (c *memberClient) close() {
	c.mu.Lock()
	// Cancel under the lock, so that no login starts afterwards.
	c.cancel()
	c.mu.Unlock()

	late := time.AfterFunc(CloseGrace, c.connections.closeAll)
	c.tasks.Wait()
	if c.client != nil {
		_ = c.client.Close()
	}
	late.Stop()
	// Cut even if the client closed in time: gRPC may still be closing an abandoned connection in the background.
	c.connections.closeAll()
}

// consistency says whether a read needs a quorum.
type consistency int

const (
	linearizable consistency = iota
	serializable
)

// ReadAll sends the requests at once, so that they take one round trip together. It returns their responses in order, or the error of the
// first request that failed. It uses no transaction, because etcd 3.5.0 to 3.5.6 can crash if a transaction that reads keys is canceled.
func ReadAll(ctx context.Context, kv pb.KVClient, requests []*pb.RangeRequest) ([]*pb.RangeResponse, error) {
	responses := make([]*pb.RangeResponse, len(requests))
	errs := make([]error, len(requests))
	var reads sync.WaitGroup
	for i, request := range requests {
		reads.Go(func() { responses[i], errs[i] = kv.Range(ctx, request) })
	}

	reads.Wait()
	return responses, cmp.Or(errs...)
}

// requestError converts gRPC's error to etcd's or the context's.
func requestError(ctx context.Context, err error) error {
	if deadline, ok := ctx.Deadline(); err != nil && ok && !time.Now().Before(deadline) {
		// The server may notice the deadline before the context does.
		return context.DeadlineExceeded
	}
	return clientv3.ContextError(ctx, err)
}
