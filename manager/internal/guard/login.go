package guard

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// The client logs in by itself: once for each connection, and again when its token is rejected. clientv3 would log in before each stream,
// and a login is a write, so a lease could not be renewed while writes are slow.
//
// A token is never used on another connection, whose server may have been restored from a backup. The token contains a raft log index, and
// a request waits until the member reaches that index (isValidSimpleToken in etcd's auth/simple_token.go).

// refusedLoginPause is how long to wait before sending a refused password again. Each attempt costs the member a bcrypt comparison.
const refusedLoginPause = 6 * time.Second

// login is one attempt to log in, which all requests on a connection share.
type login struct {
	// done is closed when the other fields are set.
	done chan struct{}
	// token is empty if the cluster has no users.
	token string
	err   error
}

// logIn waits until the session is logged in. It starts a new login if there is none, the last one failed, or the last one is rejected,
// whose token etcd has refused. If the wait times out, the login continues in the background.
func (c *memberClient) logIn(ctx context.Context, s *session, rejected *login, timeout time.Duration) error {
	if c.cfg.Username == "" || c.cfg.Password == "" { // clientv3 also logs in only if both are set
		return nil
	}

	c.mu.Lock()
	if c.ctx.Err() != nil {
		c.mu.Unlock()
		return ErrClosed
	}
	l := s.login
	if l == rejected || isClosed(l.done) && l.err != nil {
		l = &login{done: make(chan struct{})}
		s.login = l
		c.tasks.Go(func() { c.authenticate(s, l) })
	}
	c.mu.Unlock()

	pauseUntil(ctx, timeout, l.done)
	if !isClosed(l.done) {
		return cmp.Or(ctx.Err(), context.DeadlineExceeded)
	}
	return l.err
}

func (c *memberClient) authenticate(s *session, l *login) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(withStage(c.ctx, loggingIn), c.cfg.Options.DialTimeout)
	defer cancel()
	request := &pb.AuthenticateRequest{Name: c.cfg.Username, Password: c.cfg.Password}
	resp, err := pb.NewAuthClient(c.client.ActiveConnection()).Authenticate(ctx, request)
	if err != nil && !isAny(err, rpctypes.ErrAuthNotEnabled) {
		l.err = requestError(ctx, err)
		return
	}

	l.token = resp.GetToken()
	s.loggedIn.Store(l)
	c.logins.Add(1)
}

// limitLogins returns an interceptor that limits logins with a wrong password. For refusedLoginPause after etcd has refused the configured
// password, it fails such logins without sending them.
func limitLogins(cfg Config) grpc.UnaryClientInterceptor {
	var refusedAt atomic.Value
	return func(ctx context.Context, name string, req, reply any, cc *grpc.ClientConn, send grpc.UnaryInvoker, o ...grpc.CallOption) error {
		login, ok := req.(*pb.AuthenticateRequest)
		own := ok && login.Name == cfg.Username && login.Password == cfg.Password
		if at, _ := refusedAt.Load().(time.Time); own && time.Since(at) < refusedLoginPause {
			return rpctypes.ErrGRPCAuthFailed
		}

		err := send(ctx, name, req, reply, cc, o...)
		if own && isDenial(err) {
			refusedAt.Store(time.Now())
		}
		return err
	}
}

// withLogin sends a request, and sends it once more after a new login if its token is rejected.
func (c *memberClient) withLogin(ctx context.Context, send func() error) error {
	s := c.session()
	used := s.loggedIn.Load()
	err := send()
	if used == nil || !isAny(err, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty) {
		return err
	}

	if err := c.logIn(ctx, s, used, c.cfg.Options.DialTimeout); err != nil {
		return err
	}
	return send()
}

// interceptUnary applies withLogin to each unary request, and records the fastest response time. Watch streams need no such interceptor,
// since a unary read always precedes them.
func (c *memberClient) interceptUnary(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	begun := time.Now()
	err := c.withLogin(ctx, func() error { return invoke(ctx, method, req, reply, cc, opts...) })
	if took := int64(time.Since(begun)); err == nil && took < c.fastest.Load() {
		c.fastest.Store(took)
	}
	return err
}
