package guard

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// Config says which cluster to watch and how. Only Endpoints is required.
type Config struct {
	// Endpoints are the cluster's endpoints, in any form that etcd's client accepts. One is enough to discover the others, unless only
	// administrators may list the members, as in etcd 3.5.28 and 3.6.9 with authentication; [Snapshot.Err] reports that case. A watch
	// initially tries them in this order, so shuffle them to spread a fleet. List all members, because a majority of these endpoints
	// decides which cluster is meant.
	Endpoints []string
	// Cluster is the cluster's name in errors and log lines. It is optional.
	Cluster string
	// TLS is the TLS configuration for the members. Nil: the defaults of crypto/tls for https endpoints.
	TLS *tls.Config
	// Credentials, if not nil, replace TLS for every endpoint that does not ask for a plaintext connection. They can, for example, reload
	// certificates for each connection.
	Credentials credentials.TransportCredentials
	// Username and Password are for a cluster with authentication; both are needed. The client fetches a token for each connection, and a
	// new one when it expires.
	Username, Password string
	// DialOptions are added after the client's own and override them, except for transport credentials, which always
	// come from TLS or Credentials.
	DialOptions []grpc.DialOption
	// Predecessor, if not nil, is a client that this one replaces, as after a change of the endpoints. The new client inherits the
	// predecessor's cluster identity and [Snapshot.History]. So while that cluster is alive, it refuses a minority of endpoints that lead
	// to another cluster.
	Predecessor *Client

	// Options configure the watches. The zero value has the defaults.
	Options Options
	// Logger receives the log of the client and of the etcd clients that it uses. The etcd clients' warnings, and most repetitions of this
	// client's warnings, appear only at debug level. Nil: no log.
	Logger *zap.Logger
	// Stats counts what happens to the watches. Nil: nothing is counted.
	Stats *Stats
	// Rand is the source of jitter, in [0, 1). Nil: math/rand/v2. It is called from several goroutines.
	Rand func() float64
}

// Client holds the connections to one cluster, tracks its members, and creates watches. All its methods are safe for concurrent use.
type Client struct {
	cfg    Config
	log    *zap.Logger
	pool   *pool
	prober *prober
	ctx    context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	// listErr is why the cluster refuses to list its members, if it does. Each watch reports that once.
	listErr atomic.Pointer[error]
	// loginLimit is the limitLogins interceptor that all clients from NewEtcdClient share.
	loginLimit grpc.DialOption

	// mu makes sure that no task starts after ctx has ended.
	mu sync.Mutex
}

// Open creates a client. It does not block: the cluster need not be reachable yet. The error names the first invalid endpoint, or else
// every problem with the options.
func Open(cfg Config) (*Client, error) {
	var err error
	if cfg.Endpoints, err = Endpoints(cfg.Endpoints); err != nil {
		return nil, fmt.Errorf("invalid config: %w", err)
	}
	if cfg.Options, err = cfg.Options.Complete(); err != nil {
		return nil, fmt.Errorf("invalid config: %w", err)
	}
	cfg.Logger = cmp.Or(cfg.Logger, zap.NewNop())
	cfg.Stats = cmp.Or(cfg.Stats, &Stats{})
	if cfg.Rand == nil {
		cfg.Rand = rand.Float64
	}
	if cfg.Cluster != "" {
		cfg.Logger = cfg.Logger.With(zap.String("cluster", cfg.Cluster))
	}
	h := newHistory(0, 0)
	if cfg.Predecessor != nil {
		h = cfg.Predecessor.pool.history.Load()
		cfg.Predecessor = nil // lets the garbage collector free the predecessor
	}

	c := &Client{cfg: cfg, log: cfg.Logger, pool: newPool(cfg, h), loginLimit: grpc.WithChainUnaryInterceptor(limitLogins(cfg))}
	c.prober = &prober{client: c}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if h.known().clusterID != 0 {
		// The cluster id is inherited, so check all endpoints at once. A client without an id must not, because the first endpoint should
		// answer first and so decide the id.
		signal(c.pool.recheck)
	}
	c.tasks.Go(func() { c.pool.checkMembers(c.ctx) })
	for _, m := range c.pool.configured {
		c.tasks.Go(func() { c.pool.redialWhenStuck(c.ctx, m) })
	}
	if !cfg.Options.WithoutProbe {
		c.tasks.Go(func() { c.prober.run(c.ctx) })
	}
	if !cfg.Options.WithoutSync {
		c.tasks.Go(func() { c.syncMembers(c.ctx) })
	}
	return c, nil
}

// WatchChanges starts watching the keys under a prefix. It does not block: until the cluster answers, the watch's error is [ErrPending] or
// the latest failure.
//
// If changed is not nil, it is called after every change, except a change to Proven or Responded alone. Calls are made in order and one at
// a time. They run on the goroutines that read the watch, so changed must return quickly and must not close the watch or the client.
//
// On a closed client, it returns a closed watch.
func (c *Client) WatchChanges(prefix string, changed func(Change)) *Watch {
	w := newWatch(c, prefix, changed)
	ctx, cancel := context.WithCancel(c.ctx)
	w.cancel = cancel
	if !c.start(func() { w.run(ctx) }) {
		w.update(ErrClosed, func(*state) {})
		close(w.ended)
	}
	return w
}

// start runs a task that Close waits for, and reports whether it did. It does not if the client is closed.
func (c *Client) start(task func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.tasks.Go(task)
	return true
}

// Endpoints returns the currently known endpoints, whether configured or discovered in the member list.
func (c *Client) Endpoints() []string { return c.pool.endpoints() }

// Quarantined returns the number of endpoints in quarantine.
func (c *Client) Quarantined() int { return c.pool.quarantined() }

// Close closes the client and its watches. When it returns, all of the client's goroutines and connections are gone. It blocks for at most
// [CloseGrace], whatever the members do, plus the time that a callback passed to [Client.WatchChanges] takes to return. Requests in flight
// fail. Further calls wait for the first and do nothing.
func (c *Client) Close() error {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.tasks.Wait()
	c.pool.close()
	return nil
}
