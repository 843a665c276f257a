package guard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Call is one request made through one member. It returns the header of the response, which may be nil.
//
// The client's own interfaces, such as clientv3.KV, retry a refused request until its context ends. The gRPC stubs in package etcdserverpb,
// created on client.ActiveConnection(), fail immediately, so another member can be tried.
type Call func(ctx context.Context, client *clientv3.Client) (*pb.ResponseHeader, error)

// Attempts tries one request on the members of a cluster in turn. Members without recent failures go first, and no member is retried until
// all have been tried. Its methods are safe for concurrent use.
type Attempts struct {
	client  *Client
	op, key string

	// mu guards the fields below.
	mu    sync.Mutex
	tried map[*member]bool
}

// Attempts begins a request. Its errors name the operation op and the key.
func (c *Client) Attempts(op, key string) *Attempts {
	return &Attempts{client: c, op: op, key: key, tried: make(map[*member]bool)}
}

// Next makes the request through the next member, and blocks for up to timeout. Once all members have been tried, it starts over. It fails
// with an [*OpError].
func (a *Attempts) Next(ctx context.Context, timeout time.Duration, call Call) error {
	m := a.pick()
	begun := time.Now()
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var header *pb.ResponseHeader
	c, h, err := a.client.pool.client(bounded, m, timeout)
	if err == nil {
		err = c.withLogin(bounded, func() (err error) {
			header, err = call(bounded, c.client)
			return err
		})
	}
	if err == nil {
		// Check the cluster id of every response, since a proxy can switch to another cluster while the connection stays open.
		if err = h.checkID(header.GetClusterId()); err != nil {
			a.client.pool.recordCheck(m, h, err)
		}
	}
	switch {
	case err == nil || IsAnswer(err):
		a.client.pool.markAnswered(m, header)
	case ctx.Err() == nil:
		a.client.pool.markFailed(m)
	}
	if err == nil {
		return nil
	}
	return &OpError{
		Where: Where{Cluster: a.client.cfg.Cluster, Endpoint: m.endpoint, Key: a.key, Elapsed: time.Since(begun)},
		Op:    a.op, Err: clientv3.ContextError(bounded, rpctypes.Error(err)),
	}
}

func (a *Attempts) pick() *member {
	a.mu.Lock()
	defer a.mu.Unlock()
	m := a.client.pool.pick(a.tried, nil)
	if m == nil {
		clear(a.tried)
		m = a.client.pool.pick(a.tried, nil)
	}
	a.tried[m] = true
	return m
}

// IsAnswer reports whether an error is etcd's answer to the request, which every member would give, rather than a failure of one member.
func IsAnswer(err error) bool {
	return isAny(err, rpctypes.ErrEmptyKey, rpctypes.ErrCompacted, rpctypes.ErrFutureRev, rpctypes.ErrPermissionDenied,
		rpctypes.ErrLeaseNotFound, rpctypes.ErrLeaseExist)
}

// isDenial reports whether etcd rejected the user's password or permissions, in which case another connection would not help.
func isDenial(err error) bool {
	return isAny(err, rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed)
}

// isAny reports whether err, which may come from gRPC, is one of etcd's errors.
func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(rpctypes.Error(err), target) })
}

// Get reads keys, linearizably unless an option says otherwise. It tries each member once, with a timeout of [Options.RequestTimeout], and
// returns the first response. It blocks no longer than ctx. If all fail, it returns an [*OpError] with the last member's error.
func (c *Client) Get(ctx context.Context, key string, options ...clientv3.OpOption) (response *clientv3.GetResponse, err error) {
	err = c.tryMembers(ctx, "get", key, func(ctx context.Context, client *clientv3.Client) (_ *pb.ResponseHeader, err error) {
		response, err = clientv3.NewKVFromKVClient(pb.NewKVClient(client.ActiveConnection()), nil).Get(ctx, key, options...)
		return (*pb.RangeResponse)(response).GetHeader(), err
	})
	return response, err
}

// tryMembers tries a request once on each member, until one answers.
func (c *Client) tryMembers(ctx context.Context, op, key string, call Call) (err error) {
	attempts := c.Attempts(op, key)
	for range c.Endpoints() {
		err = attempts.Next(ctx, c.cfg.Options.RequestTimeout, call)
		if err == nil || ctx.Err() != nil || IsAnswer(err) {
			break
		}
	}
	return err
}
