package guard

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// connectParams make a client reconnect quickly. With gRPC's default backoff cap of 120 s, a client that could not reach a member for a few
// minutes may not try it again until minutes after the member, or another one at the same address, is back. TiDB BR had an incident of this
// kind with an old leader.
//
// While gRPC backs off, requests fail immediately, and then the reader backs off too. MaxDelay is therefore shorter than the request
// timeout: the two pauses together cost no more than an unresponsive member.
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

// Full gRPC method names. clientv3 calls Authenticate to fetch a token when a client is created and before each stream.
const (
	authenticateMethod = "/etcdserverpb.Auth/Authenticate"
	txnMethod          = "/etcdserverpb.KV/Txn"
)

// memberClient is the etcd client for one endpoint, which may still be under construction. There is one client per endpoint, so that the
// pool, not gRPC's balancer, decides which member serves a request.
type memberClient struct {
	cancel      context.CancelFunc
	connections connections
	// expected is the identity that the server must have. If it is set, the client gets only one connection.
	expected identity
	// checkCluster decides whether a server of the given cluster may be sent the password.
	checkCluster func(id uint64) error
	// These are the last servers to have told their ids, been sent the password, and passed all checks; nil if none has.
	identified, loggedIn, admitted atomic.Pointer[server]

	// ready is closed when client and err are set.
	ready  chan struct{}
	client *clientv3.Client
	err    error
}

// newMemberClient prepares a client for a server with the expected identity. The caller must call create, and eventually close.
func newMemberClient(expected identity) *memberClient {
	return &memberClient{expected: expected, connections: connections{once: expected != identity{}}, ready: make(chan struct{})}
}

// create creates the client. It blocks for up to Options.DialTimeout if it has to fetch a token, and for as long again if it has to
// identify a discovered member.
func (m *memberClient) create(ctx context.Context, cfg Config, endpoint string) error {
	defer close(m.ready)
	if m.err = m.connect(ctx, cfg, endpoint); m.err != nil || m.expected == (identity{}) {
		return m.err
	}
	ctx, cancel := context.WithTimeout(ctx, cfg.Options.DialTimeout)
	defer cancel()
	if _, m.err = m.identify(ctx, m.client.ActiveConnection().Invoke); m.err != nil {
		m.connections.closeAll() // so that closing does not wait for the server
		_ = m.client.Close()
		m.client = nil
	}
	return m.err
}

func (m *memberClient) connect(ctx context.Context, cfg Config, endpoint string) error {
	options := []grpc.DialOption{grpc.WithConnectParams(connectParams), grpc.WithPerRPCCredentials(requestGate{m})}
	if cfg.Username != "" && cfg.Password != "" { // clientv3 logs in only with both
		options = append(options, grpc.WithChainUnaryInterceptor(m.login))
	}
	var err error
	m.client, err = clientv3.New(clientv3.Config{
		Context:              ctx,
		Endpoints:            []string{endpoint},
		Username:             cfg.Username,
		Password:             cfg.Password,
		DialTimeout:          cfg.Options.DialTimeout,
		DialKeepAliveTime:    cfg.Options.KeepAliveTime,
		DialKeepAliveTimeout: cfg.Options.KeepAliveTimeout,
		DialOptions: slices.Concat(
			options, cfg.DialOptions,
			[]grpc.DialOption{callOptions, grpc.WithTransportCredentials(&trackingCredentials{
				TransportCredentials: cfg.credentials(endpoint), connections: &m.connections,
			})}),
		Logger: clientLogger(cfg.Logger),
	})
	return err
}

// login intercepts the client's requests if the cluster has users. It makes clientv3's own requests for a token fail as soon as the
// connection is refused, for the same reason as callOptions. It checks the server's ids before the password is first sent.
func (m *memberClient) login(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	if method != authenticateMethod {
		return invoke(ctx, method, req, reply, cc, opts...)
	}

	if m.loggedIn.Load() == nil {
		s, err := m.identify(ctx, func(ctx context.Context, method string, req, reply any, opts ...grpc.CallOption) error {
			return invoke(ctx, method, req, reply, cc, opts...)
		})
		if err != nil {
			return err
		}
		if err := m.checkCluster(s.clusterID); err != nil {
			return err
		}
		m.loggedIn.Store(s)
	}
	return invoke(context.WithValue(ctx, checkKey{}, true), method, req, reply, cc, append(opts, grpc.WaitForReady(false))...)
}

// lostLogin reports whether the connection on which the client logged in is gone. The client must then be replaced, since its token is not
// for another server, nor for one that was restored from a backup. etcd does not reject a token that it cannot know yet: the token contains
// a raft log index, and the request waits until the member reaches that index (isValidSimpleToken in etcd's auth/simple_token.go).
func (m *memberClient) lostLogin() bool {
	s := m.loggedIn.Load()
	return s != nil && !m.connectedTo(s)
}

// spent reports whether the client has lost the only connection that it may use.
func (m *memberClient) spent() bool { return m.connections.exhausted() || m.lostLogin() }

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
func (m *memberClient) close() {
	m.cancel()
	late := time.AfterFunc(CloseGrace, m.connections.closeAll)
	<-m.ready
	if m.client != nil {
		_ = m.client.Close()
	}
	late.Stop()
	// Cut even if the client closed in time: gRPC may still be closing an abandoned connection in the background.
	m.connections.closeAll()
}
