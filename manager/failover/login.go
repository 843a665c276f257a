package failover

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// loginTimeout allows for a server that checks the passwords of a whole fleet at once.
const loginTimeout = 2 * time.Minute

// startLogin makes clientv3 log in, if that is due after etcd has refused the token of a request from the given round. Otherwise etcd would
// log a warning for each probe of an idle client. The caller holds the lock.
func (m *monitor) startLogin(sent round) {
	if !m.logins.due(sent) {
		return
	}
	m.logins.running = true

	go func() {
		// clientv3 logs in before it opens any stream.
		ctx, cancel := context.WithTimeout(m.pool.ctx, loginTimeout)
		_, _ = pb.NewLeaseClient(m.client.conn).LeaseKeepAlive(ctx) // recordLogin gets the result
		cancel()

		m.pool.mu.Lock()
		defer m.pool.mu.Unlock()
		m.logins.running = false
	}()
}

// recordLogin takes the result of each login of the client.
func (m *monitor) recordLogin(token string, err error) {
	m.pool.mu.Lock()
	defer m.pool.mu.Unlock()
	wasRefused := m.logins.wrongPassword
	m.logins.record(m.now, token, err)
	if err != nil {
		return
	}

	for _, c := range m.pool.connsInUse() {
		c.health.newToken(wasRefused)
	}
}

// awaitLogin waits until the member of a new stream has applied the stream's login, which may have gone to another. Until then it refuses
// the token (etcd #18437), and clientv3 ends a watch or a KeepAliveOnce with that error. The stream can move meanwhile.
func awaitLogin(ctx context.Context, r *route) {
	for r.mayLackLogin() {
		attempt, cancel := context.WithTimeout(ctx, r.monitor.timeout())
		outcome := probe(attempt, r.conn.sub)
		cancel()
		if !mayBeBehind(outcome.err) {
			return
		}

		select {
		case <-time.After(minInterval):
		case <-ctx.Done():
			return
		}
	}
}

func (r *route) mayLackLogin() bool {
	r.monitor.pool.mu.Lock()
	defer r.monitor.pool.mu.Unlock()
	connected := r.server == r.conn.server
	return connected && r.monitor.logins.simpleTokens
}
