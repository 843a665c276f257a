package failover

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/resolver"
)

// conn is a connection to one address. gRPC dials it again when it breaks.
type conn struct {
	sub     balancer.SubConn
	address resolver.Address
	// bytes counts what it has received in this round.
	bytes atomic.Int64

	// The pool's lock guards the fields below.
	state   connectivity.State
	dialErr error
	health  health
	calls   map[*call]bool
	// turnover is how many calls have begun or ended in this round. Each may bring a ping or an error.
	turnover int64
	// server is replaced at each change of state. A stream can stay on an earlier socket, whose server is shutting down.
	server    *server
	departure departure
	// readingHistory is true while its member is asked what it has compacted.
	readingHistory bool
}

func (c *conn) isReady() bool { return c.state == connectivity.Ready }

// endRound marks the calls that must stay during the next round.
func (c *conn) endRound(interval time.Duration) {
	bytes := c.bytes.Swap(0)
	var renewals int64
	for call := range c.calls {
		if call.renews {
			renewals += call.messages.Load()
		}
		if !call.canMove() && call.messages.Load() > 0 {
			bytes = 0 // they belong to a stream such as a snapshot
		}
	}
	bytes -= upkeep(renewals+c.turnover, interval)
	c.turnover = 0

	for call := range c.calls {
		call.age++
		last := activity{bytes: bytes, gotMessage: call.messages.Swap(0) > 0, renews: call.renews, unanswered: call.wasUnanswered}
		last.backsOff = time.Duration(call.age)*interval < call.patience
		call.stays = last.stays()
		call.wasUnanswered = call.unanswered.Load() > 0
		if !call.wasUnanswered {
			call.term = c.health.term
		}
	}
}

// move interrupts a call, so that it starts again elsewhere.
func (c *conn) move(call *call) {
	call.cancel(errMoved)
	delete(c.calls, call)
	c.departure.moved++
}

func (c *conn) watchCalls() (calls []*call) {
	for call := range c.calls {
		if call.watches != nil {
			calls = append(calls, call)
		}
	}
	return calls
}

// requestProgress sends a progress request on each watch stream whose server supports that.
func (c *conn) requestProgress() {
	for _, call := range c.watchCalls() {
		if call.route.Load().server.supportsProgress {
			go call.watches.requestProgress()
		}
	}
}

// shutDown closes the connection. gRPC may wait for the socket, which must not hold up the pool.
func (c *conn) shutDown() { go c.sub.Shutdown() }

// A balancer sees the socket of a connection only through its credentials. The types below pass everything on, and count the bytes.

type countingBundle struct{ creds countingCreds }

func (b countingBundle) TransportCredentials() credentials.TransportCredentials { return b.creds }
func (b countingBundle) PerRPCCredentials() credentials.PerRPCCredentials       { return nil }
func (b countingBundle) NewWithMode(string) (credentials.Bundle, error)         { return b, nil }

type countingCreds struct {
	credentials.TransportCredentials
	bytes *atomic.Int64
}

func (c countingCreds) ClientHandshake(ctx context.Context, authority string, socket net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c.TransportCredentials.ClientHandshake(ctx, authority, countingSocket{socket, c.bytes})
}

type countingSocket struct {
	net.Conn
	bytes *atomic.Int64
}

func (s countingSocket) Read(buffer []byte) (int, error) {
	n, err := s.Conn.Read(buffer)
	s.bytes.Add(int64(n))
	return n, err
}
