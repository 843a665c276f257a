package failover

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// loginTimeout is long because a server may have to check the passwords of many clients at once.
const loginTimeout = 2 * time.Minute

// clientv3 has no method to log in again, but it logs in before it opens any stream. loginOnlyKey marks the context of a stream that is
// opened only for that purpose. The interceptor fails such a stream with errLoginOnly before anything is sent.
type loginOnlyKey struct{}

var errLoginOnly = status.Error(codes.Canceled, "failover: this stream only renews the token")

// startLogin makes clientv3 log in, if that is due after etcd has refused the token of a request from the given round. Otherwise etcd would
// log a warning for each probe of an idle client. The caller holds the lock.
func (m *monitor) startLogin(sent round) {
	if !m.logins.due(sent, m.interval) {
		return
	}
	m.logins.running = true
	m.loginDone = make(chan struct{})

	go func() {
		ctx, cancel := context.WithTimeout(m.pool.ctx, loginTimeout)
		defer cancel()
		ctx = context.WithValue(ctx, loginOnlyKey{}, true)
		_, _ = pb.NewLeaseClient(m.client.conn).LeaseKeepAlive(ctx) // recordLogin gets the result

		m.pool.mu.Lock()
		defer m.pool.mu.Unlock()
		m.logins.running = false
		close(m.loginDone)
	}()
}

// renewToken calls startLogin, and waits until no such login is running.
func (m *monitor) renewToken(sent round) {
	m.pool.mu.Lock()
	m.startLogin(sent)
	done := m.loginDone
	m.pool.mu.Unlock()

	if done != nil {
		<-done
	}
}

// logIn sends a login, and retries it after transient errors. clientv3 would send it only once, and if it failed, would end all watches of
// the stream that it was resuming.
func (cl client) logIn(ctx context.Context, send func(context.Context) error, response *pb.AuthenticateResponse) error {
	for attempts := 0; ; attempts++ {
		began := time.Now()
		r, err := cl.read(ctx, send)
		if r == nil {
			return err
		}

		repeat := r.monitor.recordLogin(response.Token, time.Since(began), err)
		if !repeat || !sleep(ctx, loginPause(attempts)) {
			return err
		}
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// recordLogin takes the result of each login of the client, and reports whether to repeat it.
func (m *monitor) recordLogin(token string, took time.Duration, err error) (repeat bool) {
	m.pool.mu.Lock()
	defer m.pool.mu.Unlock()
	m.logins.record(m.now, token, err)
	m.logins.took = took

	for _, c := range m.pool.connsInUse() {
		if err == nil && c.health.refusesToken() {
			go m.tryNewToken(c)
		}
	}
	return m.logins.repeats(err)
}

// tryNewToken probes c right after a login, and resets its count of refusals if the new token is accepted. The next regular probe may come
// so late that the token has expired again.
func (m *monitor) tryNewToken(c *conn) {
	ctx, cancel := context.WithTimeout(m.pool.ctx, m.timeout())
	defer cancel()
	if probe(ctx, c.sub).refused {
		return
	}

	m.pool.mu.Lock()
	defer m.pool.mu.Unlock()
	c.health.refusals = 0
}

// awaitLogin waits until the member of a new stream has applied the stream's login, which another member may have served. Until then the
// member refuses the token (etcd #18437), and clientv3 ends a watch or a KeepAliveOnce with that error. awaitLogin returns false if the
// member is still behind.
func (c *call) awaitLogin(ctx context.Context, attempts int) bool {
	r := c.route.Load()
	if r == nil || !r.monitor.awaitsLogin(c, attempts) {
		return true
	}

	// Count the wait as an outstanding request, because a stream of renewals can move only while it has one.
	c.unanswered.Add(1)
	defer c.unanswered.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, loginPatience(attempts))
	defer cancel()
	if !mayBeBehind(probe(ctx, r.conn.sub).err) {
		return true
	}

	// Pause, so that a probe that fails at once does not cause a busy loop.
	sleep(ctx, minInterval)
	return false
}

func (m *monitor) awaitsLogin(c *call, attempts int) bool {
	m.pool.mu.Lock()
	defer m.pool.mu.Unlock()
	return m.logins.awaited(c.renews, attempts)
}
