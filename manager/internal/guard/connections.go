package guard

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// connections tracks the open sockets of one etcd client, so that they can be closed by force.
type connections struct {
	// received counts the bytes read from all the connections.
	received atomic.Int64
	// If closed is set, new connections are closed immediately.
	closed atomic.Bool

	// mu guards the fields below.
	mu   sync.Mutex
	open []*trackedConn
	// total counts all connections ever made.
	total int
}

// track adds a connection to the set. The returned connection removes itself from the set when it is closed.
func (c *connections) track(raw net.Conn) net.Conn {
	conn := &trackedConn{Conn: raw, owner: c}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total++
	c.open = append(c.open, conn)
	if c.closed.Load() {
		_ = raw.Close()
	}
	return conn
}

func (c *connections) connected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open) > 0
}

// current returns the sequence number, from 1, of the connection that a request would use. That is the newest connection, or the next one
// to be made if none is open.
func (c *connections) current() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.open) == 0 {
		return c.total + 1
	}
	return c.total
}

// closeAll closes all connections, and every connection that is added later.
func (c *connections) closeAll() {
	c.closed.Store(true)
	c.cut()
}

// cut closes the connections that are open now.
func (c *connections) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.open {
		_ = conn.Conn.Close()
	}
}

type trackedConn struct {
	net.Conn
	owner *connections
}

func (c *trackedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.owner.received.Add(int64(n))
	return n, err
}

func (c *trackedConn) Close() error {
	c.owner.mu.Lock()
	c.owner.open = slices.DeleteFunc(c.owner.open, func(other *trackedConn) bool { return other == c })
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// trackingCredentials track every connection of a client: gRPC passes each connection to the transport credentials for the handshake, even
// without encryption. A custom dialer would not be enough, since the caller's dial options may replace it.
type trackingCredentials struct {
	credentials.TransportCredentials
	connections *connections
}

func (t *trackingCredentials) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	conn := t.connections.track(raw)
	secured, info, err := t.TransportCredentials.ClientHandshake(ctx, authority, conn)
	if err != nil {
		// gRPC closes only the raw connection, which would leave the tracked one in the set.
		_ = conn.Close()
	}
	return secured, info, err
}

func (t *trackingCredentials) Clone() credentials.TransportCredentials {
	return &trackingCredentials{TransportCredentials: t.TransportCredentials.Clone(), connections: t.connections}
}
