package guard

import (
	"context"
	"net"
	"sync"

	"google.golang.org/grpc/credentials"
)

// connections are the open connections of one client, kept so that they can be cut.
type connections struct {
	// mu guards the fields below.
	mu   sync.Mutex
	open map[*trackedConn]bool
	// total counts all connections ever made.
	total int
	// once allows only a single connection. If closed is set, new connections are closed immediately.
	once, closed bool
}

// track adds a connection to the set. The returned connection removes itself from the set when it is closed.
func (c *connections) track(raw net.Conn) net.Conn {
	conn := &trackedConn{Conn: raw, owner: c}
	c.mu.Lock()
	c.total++
	closed := c.closed || c.once && c.total > 1
	if !closed {
		if c.open == nil {
			c.open = make(map[*trackedConn]bool)
		}
		c.open[conn] = true
	}
	c.mu.Unlock()
	if closed {
		_ = raw.Close()
	}
	return conn
}

// current returns the number of the newest connection, counted from one, or zero if none is open.
func (c *connections) current() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.open) == 0 {
		return 0
	}
	return c.total
}

// next returns the number of the connection that a request would use: the current one, or else the one that is made for it.
func (c *connections) next() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.open) == 0 {
		return c.total + 1
	}
	return c.total
}

// exhausted reports whether the single allowed connection has been closed.
func (c *connections) exhausted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.once && c.total > 0 && len(c.open) == 0
}

// closeAll closes all connections, and every connection that is added later.
func (c *connections) closeAll() {
	c.mu.Lock()
	c.closed = true
	open := c.open
	c.open = nil
	c.mu.Unlock()
	for conn := range open {
		_ = conn.Conn.Close()
	}
}

type trackedConn struct {
	net.Conn
	owner *connections
}

func (c *trackedConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.open, c)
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
