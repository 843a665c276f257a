package guard

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var (
	// errWrongMember means that the server at a discovered endpoint is not the listed member.
	errWrongMember = errors.New("another server answers at the advertised address")
	// errUnchecked fails a request for which gRPC has chosen a connection that is newer than the last check.
	errUnchecked = status.Error(codes.Unavailable, "the connection was replaced, and its server is not identified yet")
)

// serverID holds etcd's cluster id and member id.
type serverID struct{ cluster, member uint64 }

// session is what is known about the server at the other end of one connection. The zero value means that the server has not reported its
// ids yet.
type session struct {
	// connection is the number of the connection; see connections.current.
	connection int
	server     serverID
	// admitted is the cluster history that the server has passed a check against, or nil. Ordinary requests are sent only once it is set.
	admitted atomic.Pointer[history]
	// login is the last attempt to log in, which the client's lock guards, and loggedIn the last that succeeded; nil if there was none.
	login    *login
	loggedIn atomic.Pointer[login]
}

func (s *session) identified() bool { return s.connection != 0 }

// stage is a step in checking a new connection. A request with a stage in its context may be sent before the server has passed the check.
type stage int

const (
	identifying stage = iota + 1
	loggingIn
	checking
)

type stageKey struct{}

func withStage(ctx context.Context, s stage) context.Context {
	return context.WithValue(ctx, stageKey{}, s)
}

// requestGate fails requests on connections whose server is unchecked, and adds the auth token to the others. It implements gRPC's
// PerRPCCredentials because gRPC calls those after it has chosen the connection. An interceptor runs earlier, and would miss a reconnect.
type requestGate struct{ client *memberClient }

func (requestGate) RequireTransportSecurity() bool { return false }

func (g requestGate) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	s := g.client.session()
	login := s.loggedIn.Load()
	switch at := ctx.Value(stageKey{}); {
	case at == identifying:
		return nil, nil
	case !s.identified(), at == nil && s.admitted.Load() == nil:
		return nil, errUnchecked
	case at == loggingIn, login == nil, login.token == "":
		return nil, nil
	}
	return map[string]string{rpctypes.TokenFieldNameGRPC: login.token}, nil
}

// session returns the session of the current connection, or an empty session if there is none. c may be nil.
func (c *memberClient) session() *session {
	if c != nil {
		if s := c.last.Load(); s != nil && s.connection == c.connections.current() {
			return s
		}
	}
	return &session{}
}

// check verifies that the server on the current connection belongs to h, logs in, and then allows ordinary requests on the connection. Each
// request has its own timeout.
func (c *memberClient) check(ctx context.Context, h *history, timeout time.Duration) (err error) {
	s := c.session()
	// If the known cluster id is wrong, fetch it again. A proxy can switch to another cluster while the connection stays open.
	if !s.identified() || h.checkID(s.server.cluster) != nil {
		if s, err = c.identify(ctx, timeout); err != nil {
			return err
		}
	}
	if err := h.checkID(s.server.cluster); err != nil {
		return err
	}
	if err := c.logIn(ctx, s, nil, timeout); err != nil {
		return err
	}
	if err := h.check(withStage(ctx, checking), c, timeout); err != nil {
		return err
	}
	s.admitted.Store(h)
	return nil
}

// identify asks the server for its ids, and fails if it is not the expected member.
func (c *memberClient) identify(ctx context.Context, timeout time.Duration) (*session, error) {
	for {
		connection := c.connections.current()
		is, err := c.ping(withStage(ctx, identifying), timeout)
		if err != nil {
			return nil, err
		}
		if c.expected != (serverID{}) && is != c.expected {
			return nil, fmt.Errorf("%w: it is member %x of cluster %x, not member %x of cluster %x",
				errWrongMember, is.member, is.cluster, c.expected.member, c.expected.cluster)
		}

		if last := c.last.Load(); last == nil || last.connection != connection || last.server.cluster != is.cluster {
			c.last.CompareAndSwap(last, &session{connection: connection, server: is})
		}
		if s := c.session(); s.identified() {
			return s, nil
		}
	}
}

// ping sends an empty transaction, which any member answers locally and without a login.
func (c *memberClient) ping(ctx context.Context, timeout time.Duration) (serverID, error) {
	pauseUntil(ctx, timeout, c.created)
	if !isClosed(c.created) {
		return serverID{}, context.DeadlineExceeded
	}
	if c.err != nil {
		return serverID{}, c.err
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := c.kv().Txn(ctx, &pb.TxnRequest{})
	return serverID{resp.GetHeader().GetClusterId(), resp.GetHeader().GetMemberId()}, requestError(ctx, err)
}
