package manager

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Cluster is a handle to one managed cluster. All handles of a cluster share its clients, so a handle is cheap to get and need not be
// closed.
//
// A handle is valid until the cluster's runtime is replaced, because its target changed, or the cluster is removed, or the manager is
// closed. After that all its methods fail with a [*ClusterGoneError], including calls in flight, so that a call never uses a closed client
// or a cluster with different endpoints. So get a handle when it is needed, and do not keep it.
//
// For the empty name, [Manager.Cluster] returns a handle that is not bound to a cluster. It dials and uses HTTP with the process defaults;
// methods that need a cluster fail with [ErrNoCluster]. There is no default cluster: a call without a name never goes to one of the managed
// clusters, however many there are.
type Cluster struct {
	name string
	// runtime is nil if the handle was requested with the empty name, and so belongs to no cluster.
	runtime *runtime
}

// Cluster returns a handle to a managed cluster. It fails with [ErrNoCluster], wrapped with the name, if no cluster of this name is
// managed, or with [ErrClosed]. A cluster that has not answered yet counts as managed. The empty name gives an unbound handle. Cluster does
// not block.
func (m *Manager) Cluster(name string) (*Cluster, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.closed {
		return nil, ErrClosed
	}
	if name == "" {
		return &Cluster{}, nil
	}
	managed, ok := m.managed[name]
	if !ok {
		return nil, &NoClusterError{Cluster: name}
	}
	return &Cluster{name: name, runtime: managed.current}, nil
}

// Clusters returns the names of the managed clusters, in order. It does not block.
func (m *Manager) Clusters() []string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Sorted(maps.Keys(m.managed))
}

// DialContext connects to an address through the named cluster's network; see [Cluster.DialContext]. For an unknown name
// it fails with [ErrNoCluster] and dials nothing. The empty name means the default dialer of the process.
func (m *Manager) DialContext(ctx context.Context, cluster, network, address string) (net.Conn, error) {
	c, err := m.Cluster(cluster)
	if err != nil {
		return nil, err
	}
	return c.DialContext(ctx, network, address)
}

// Name returns the cluster's name, empty for an unbound handle.
func (c *Cluster) Name() string { return c.name }

// View returns the current view of the cluster, like [Manager.View]. It does not block.
func (c *Cluster) View() (View, error) {
	if c.runtime == nil {
		return View{}, ErrNoCluster
	}
	if err := c.runtime.gate.reason(); err != nil {
		return View{}, err
	}
	return c.runtime.view(), nil
}

// DialContext connects to an address and resolves its name with the cluster's name servers. It blocks until it is connected
// or refused, or ctx ends. The caller owns the connection: it stays open after the cluster is removed, as a client's
// session with a backend should.
func (c *Cluster) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if c.runtime == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return c.runtime.dial(ctx, network, address)
}

// HTTPClient returns the HTTP client that all users of the cluster share. It resolves names with the cluster's name servers and uses the
// cluster's TLS. It uses no proxy. Only the request's context limits a request, except that a TLS handshake must end within
// Config.Watch.DialTimeout. The caller must not change the client. Once the handle is invalid, its requests fail with a
// [*ClusterGoneError], wrapped in the usual *url.Error.
func (c *Cluster) HTTPClient() *http.Client {
	if c.runtime == nil {
		return http.DefaultClient
	}
	return &http.Client{Transport: c.runtime.http}
}

// Client returns an etcd client for writes, leases and elections, with the target's TLS, name servers and login. It is an ordinary client.
// It uses the target's endpoints, and the discovered members only while none of those works.
//
// The first calls share one attempt to create the client, and wait until ctx ends or for Config.Watch.DialTimeout. If that fails, the next
// call tries again. The client is nil only with an error.
//
// Like any plain client with a login, it can fail a new watch, keepAliveOnce, Mutex.Lock or Election.Campaign with "invalid auth token"
// (etcd issue 18437). Retry the call; the session is still valid.
//
// All users of the cluster share the client, and the manager closes it. Its context ends as soon as the handle becomes invalid, and so does
// a concurrency.Session. Its leases are not revoked: resume or revoke them through the client of a new handle, or let them expire.
func (c *Cluster) Client(ctx context.Context) (*clientv3.Client, error) {
	if c.runtime == nil {
		return nil, ErrNoCluster
	}
	return callInGate(ctx, c.runtime.gate, c.runtime.etcdClient)
}

// etcdClient returns the shared client. It creates one if there is none, or if a user has closed it.
func (r *runtime) etcdClient(ctx context.Context) (*clientv3.Client, error) {
	created := r.creatingEtcd.DoChan("", func() (_ any, err error) {
		if r.etcd == nil || r.etcd.Ctx().Err() != nil {
			create := func(context.Context) (*clientv3.Client, error) { return r.client.NewEtcdClient(r.gate.ctx) }
			r.etcd, err = callInGate(r.gate.ctx, r.gate, create)
		}
		return r.etcd, err
	})

	select {
	case result := <-created:
		if result.Err != nil {
			return nil, fmt.Errorf("create an etcd client for cluster %q: %w", r.target.Cluster, result.Err)
		}
		return result.Val.(*clientv3.Client), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Get reads keys from etcd, linearizably unless an option says otherwise. It tries the members in turn, members without recent failures
// first, each with a timeout of Config.Watch.RequestTimeout, and returns the first response. It blocks no longer than ctx. If all fail, it
// returns a [*OpError] with the last member's error.
func (c *Cluster) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if c.runtime == nil {
		return nil, ErrNoCluster
	}
	return callInGate(ctx, c.runtime.gate, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.runtime.client.Get(ctx, key, options...)
	})
}
