package manager

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// sharedEtcd is the client of [Cluster.Client], which is created on first use.
type sharedEtcd struct {
	cluster string
	config  clientv3.Config

	// lock guards client. It is a channel so that a caller can stop waiting for it.
	lock   chan struct{}
	client *clientv3.Client
}

// newSharedEtcd prepares a client whose context and connections end with ctx.
func newSharedEtcd(ctx context.Context, cfg Config, target Target, n *network) *sharedEtcd {
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: cfg.Watch.DialTimeout}
	reconnect.Backoff.MaxDelay = cfg.Watch.BackoffCap // gRPC's own limit of 120 s would outlast a session

	options := slices.Concat([]grpc.DialOption{grpc.WithConnectParams(reconnect)}, n.dialOptions(), target.DialOptions)
	options = append(options, grpc.WithTransportCredentials(boundCredentials{etcdCredentials(target, n), ctx}))

	return &sharedEtcd{cluster: target.Cluster, lock: make(chan struct{}, 1), config: clientv3.Config{
		Context:              ctx,
		Endpoints:            target.Endpoints,
		Username:             target.Username,
		Password:             target.Password,
		DialTimeout:          cfg.Watch.DialTimeout,
		DialKeepAliveTime:    cfg.Watch.KeepAliveTime,
		DialKeepAliveTimeout: cfg.Watch.KeepAliveTimeout,
		DialOptions:          options,
		Logger:               cfg.Logger.Named("etcd-client").With(zap.String("cluster", target.Cluster)),
	}}
}

// get returns the client. It creates one if there is none, or if a user has closed it.
func (s *sharedEtcd) get(ctx context.Context) (*clientv3.Client, error) {
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := s.config.Context.Err(); err != nil {
		return nil, err
	}
	if s.client != nil && s.client.Ctx().Err() == nil {
		return s.client, nil
	}

	client, err := s.create(ctx)
	if err != nil {
		return nil, fmt.Errorf("create an etcd client for cluster %q: %w", s.cluster, err)
	}
	s.close()
	s.client = client
	return client, nil
}

// create creates a client. ctx limits the creation, but not the client's life.
func (s *sharedEtcd) create(ctx context.Context) (*clientv3.Client, error) {
	life, cancel := context.WithCancel(s.config.Context)
	config := s.config
	config.Context = life

	stop := context.AfterFunc(ctx, cancel)
	client, err := clientv3.New(config)
	if !stop() {
		if err == nil {
			_ = client.Close()
		}
		return nil, ctx.Err()
	}
	if err != nil {
		cancel()
	}
	return client, err
}

// close closes the client, if there is one. No other goroutine may be in get.
func (s *sharedEtcd) close() {
	if s.client != nil {
		_ = s.client.Close()
	}
}

// etcdCredentials returns the credentials for a client of all endpoints. As in clientv3, the scheme of the first endpoint decides.
func etcdCredentials(target Target, n *network) credentials.TransportCredentials {
	scheme, _, _ := strings.Cut(target.Endpoints[0], "://")
	switch {
	case scheme == "http":
		return insecure.NewCredentials()
	case scheme != "unix" && n.tls.fromFiles():
		return n.credentials()
	case target.TLS != nil, scheme == "https", scheme == "unixs":
		return credentials.NewTLS(target.TLS)
	default:
		return insecure.NewCredentials()
	}
}

// boundCredentials cut their connections when ctx ends. Otherwise closing a client would wait 5 s for a member that reads nothing.
type boundCredentials struct {
	credentials.TransportCredentials
	ctx context.Context
}

func (b boundCredentials) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	stop := context.AfterFunc(b.ctx, func() { _ = raw.Close() })
	conn, info, err := b.TransportCredentials.ClientHandshake(ctx, authority, &boundConn{raw, stop})
	if err != nil {
		stop()
	}
	return conn, info, err
}

func (b boundCredentials) Clone() credentials.TransportCredentials {
	return boundCredentials{b.TransportCredentials.Clone(), b.ctx}
}

type boundConn struct {
	net.Conn
	unbind func() bool
}

func (c *boundConn) Close() error {
	c.unbind()
	return c.Conn.Close()
}
