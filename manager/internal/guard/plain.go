package guard

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// NewEtcdClient creates an ordinary etcd client for writes, leases and elections. It has its own connections, and its requests are not
// guarded. Its endpoints follow those of c: the configured ones, unless they lead to the wrong server. Only while none of them works,
// it also uses the discovered members that do, and so goes around a load balancer. A few seconds after a configured one works again, new
// requests go back to it. With a login, NewEtcdClient blocks for up to [Options.DialTimeout].
//
// Like any plain client with a login, it can get "invalid auth token" from a member that has not yet applied that login (etcd issue
// 18437). This ends a new watch, and fails keepAliveOnce, Mutex.Lock or Election.Campaign. Retry the call; the session is still valid.
// Check the error's text, since errors.Is does not recognize it when it comes from a watch or a lock.
//
// An open watch stream keeps the token that it began with, as in any plain client. That token expires if the client makes no requests for
// its lifetime, or has logged in again for another stream, as it does after a fault. New watches on that stream are then refused.
//
// The client is closed when ctx ends or c is closed.
func (c *Client) NewEtcdClient(ctx context.Context) (*clientv3.Client, error) {
	conns := &connections{}
	cfg := c.cfg.etcdConfig(ctx, c.pool.trustedEndpoints(), conns, c.loginLimit)
	cfg.Username = c.cfg.Username
	cfg.Password = c.cfg.Password
	cfg.DialTimeout = c.cfg.Options.DialTimeout
	cfg.Logger = c.log.Named("etcd-client")

	logins := c.pool.logins.Load()
	// If ctx ends during the login, close the sockets. Otherwise gRPC would wait 5 s for a member that reads nothing.
	stop := context.AfterFunc(ctx, conns.closeAll)
	client, err := clientv3.New(cfg)
	stop()
	if err != nil {
		return nil, err
	}

	if !c.start(func() { c.maintain(client, conns, logins) }) {
		_ = client.Close()
		return nil, ErrClosed
	}
	return client, nil
}

// maintain keeps the endpoints of a client from NewEtcdClient up to date until that client or c ends, and then closes the client. Whenever
// c has logged in again, maintain checks the client's token, which may be from before a restore; see login.go. logins is c's count of
// logins when the client was created.
func (c *Client) maintain(client *clientv3.Client, conns *connections, logins int64) {
	defer client.Close()
	defer conns.closeAll()
	ctx, cancel := context.WithCancel(c.ctx)
	context.AfterFunc(client.Ctx(), cancel)

	h := c.pool.history.Load()
	for ctx.Err() == nil {
		changed := c.pool.changes()
		before := h
		h = c.pool.history.Load()
		if endpoints := c.pool.trustedEndpoints(); !slices.Equal(endpoints, client.Endpoints()) {
			client.SetEndpoints(endpoints...)
		}
		if h != before {
			// The cluster was restored or replaced. Cut the connections, or their streams would stay on the old cluster and keep a session
			// alive there.
			conns.cut()
		}
		if now := c.pool.logins.Load(); now > logins && c.ensureToken(ctx, client) {
			logins = now
		}
		pauseUntil(ctx, c.cfg.Options.ProbeInterval, changed)
	}
}

// ensureToken makes an ordinary client log in, unless some member accepts its token within the time that a login gets. A needless login
// does harm: an open watch stream keeps the old token, which then expires unused, and each new watch on that stream is refused.
func (c *Client) ensureToken(ctx context.Context, client *clientv3.Client) (answered bool) {
	checkCtx, cancel := context.WithTimeout(ctx, c.cfg.Options.DialTimeout)
	defer cancel()

	var accepted atomic.Bool
	var checking sync.WaitGroup
	// Send up to one request per endpoint, because gRPC uses the members in turn and one of them may hang.
	for range client.Endpoints() {
		checking.Go(func() {
			if _, err := client.Txn(checkCtx).Commit(); err == nil {
				accepted.Store(true)
				cancel()
			}
		})
		if !Pause(checkCtx, c.cfg.Options.ProbeTimeout) {
			break
		}
	}
	checking.Wait()
	return accepted.Load() || c.refreshToken(ctx, client)
}

// refreshToken makes an ordinary client log in. clientv3 has no method for that, but does it before it opens a stream.
func (c *Client) refreshToken(ctx context.Context, client *clientv3.Client) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Options.DialTimeout)
	defer cancel()
	_, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx)
	return err == nil || isDenial(err)
}

// trustedEndpoints returns the endpoints for a client from NewEtcdClient. The list is never empty. A configured endpoint may be a load
// balancer that keeps clients away from a member in maintenance, so discovered members are added only if no configured endpoint works.
func (p *pool) trustedEndpoints() (list []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.configured {
		if m.refusal == nil {
			list = append(list, m.endpoint)
		}
	}

	if !slices.ContainsFunc(p.configured, (*member).works) {
		recently := 2*p.cfg.Options.SyncInterval + p.cfg.Options.BackoffCap
		for _, m := range p.members[len(p.configured):] {
			if m.works() && m.passedWithin(recently, p.history.Load()) {
				list = append(list, m.endpoint)
			}
		}
	}
	if len(list) == 0 {
		return p.cfg.Endpoints
	}
	return list
}
