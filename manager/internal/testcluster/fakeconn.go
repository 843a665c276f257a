package testcluster

import (
	"net"
	"sync"
)

// fakeConn is a connection on which a frozen member sends and receives nothing.
type fakeConn struct {
	net.Conn
	member *FakeMember
	closed chan struct{}
	once   sync.Once
}

func (c *fakeConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.member.frozen.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *fakeConn) Write(b []byte) (int, error) {
	if c.member.frozen.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *fakeConn) Close() error {
	c.once.Do(func() {
		close(c.closed)
		c.member.cluster.mu.Lock()
		delete(c.member.cluster.conns, c)
		c.member.cluster.mu.Unlock()
		c.member.Open.Add(-1)
	})
	return c.Conn.Close()
}
