package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
)

// AnyPort is the address of a free loopback port.
const AnyPort = "127.0.0.1:0"

// Dial connects to an address.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// connectFunc opens the connection to the member for an accepted connection, caller. It may consume bytes from caller, so the data to
// forward must be read from in.
type connectFunc func(caller net.Conn) (member net.Conn, in io.Reader, err error)

// Proxy forwards the connections to one of a member's advertised addresses, each over its link.
type Proxy struct {
	listener net.Listener
	connect  connectFunc
	done     chan struct{}
	running  sync.WaitGroup

	mu       sync.Mutex
	upstream string // the member's real address or socket file; empty while it is not listening
	callers  map[net.Conn]struct{}
}

// listen opens a proxy on an address. It resets connections until SetUpstream is called.
func listen(address string) (*Proxy, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for a link: %w", err)
	}
	return &Proxy{listener: listener, done: make(chan struct{}), callers: map[net.Conn]struct{}{}}, nil
}

// serve starts accepting connections.
func (p *Proxy) serve(c connectFunc) {
	p.connect = c
	p.running.Go(p.accept)
}

// Address returns the address of the proxy.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// SetUpstream sets the address on which the member listens from now on. One that begins with a slash is a socket file.
func (p *Proxy) SetUpstream(upstream string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upstream = upstream
}

func (p *Proxy) upstreamAddress() (upstream string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.upstream
}

// accept runs until the listener is closed.
func (p *Proxy) accept() {
	for {
		caller, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		p.callers[caller] = struct{}{}
		p.mu.Unlock()
		p.running.Go(func() {
			p.forward(caller)
			p.mu.Lock()
			delete(p.callers, caller)
			p.mu.Unlock()
		})
	}
}

// forward carries one connection until either side ends it.
func (p *Proxy) forward(caller net.Conn) {
	if err := p.relay(caller); errors.Is(err, link.ErrCut) || errors.Is(err, link.ErrRefused) {
		// The kernel has already accepted the connection, so it cannot be refused any more. A reset is the closest substitute.
		reset(caller)
	}
	_ = caller.Close()
}

func (p *Proxy) relay(caller net.Conn) error {
	member, in, err := p.connect(caller)
	if err != nil {
		return err
	}
	pump(caller, in, member)
	return nil
}

// dialTimeout is how long a member may take to accept a connection. Members run on the same machine, so it is rarely reached.
const dialTimeout = 10 * time.Second

// dialOver opens a connection to an address of the member over a link.
func (p *Proxy) dialOver(l *link.Link, to func() string) (net.Conn, error) {
	if err := l.Admit(p.done); err != nil {
		return nil, err
	}
	upstream, network := to(), "tcp"
	if filepath.IsAbs(upstream) {
		network = "unix"
	}
	member, err := net.DialTimeout(network, upstream, dialTimeout)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", link.ErrRefused, err)
	}
	return l.Wrap(member)
}

// pump copies data in both directions until one side ends, and then closes the other. If a fault has cut the link, the caller gets a TCP
// reset. in yields the data that the caller sends.
func pump(caller net.Conn, in io.Reader, member net.Conn) {
	var back sync.WaitGroup
	back.Go(func() {
		if _, err := io.Copy(caller, member); errors.Is(err, link.ErrCut) {
			reset(caller)
		}
		_ = caller.Close()
	})
	_, _ = io.Copy(member, in)
	_ = member.Close()
	back.Wait()
}

// reset makes the following Close send a reset.
func reset(c net.Conn) { _ = c.(*net.TCPConn).SetLinger(0) }

// close closes the proxy and every connection through it, and blocks until its goroutines have ended.
func (p *Proxy) close() {
	close(p.done)
	_ = p.listener.Close()
	p.mu.Lock()
	for c := range p.callers {
		_ = c.Close()
	}
	p.mu.Unlock()
	p.running.Wait()
}

// Forward opens a proxy on a free port that forwards connections over the link l to the address to, until stop is called. Responses are
// held back while held returns true.
func Forward(l *link.Link, to string, held func() bool) (address string, stop func(), err error) {
	p, err := listen(AnyPort)
	if err != nil {
		return "", nil, err
	}
	p.serve(func(c net.Conn) (net.Conn, io.Reader, error) {
		server, err := p.dialOver(l, func() string { return to })
		return heldConn{server, held}, c, err
	})
	return p.Address(), sync.OnceFunc(p.close), nil
}

// heldConn is a connection whose reads can be held up.
type heldConn struct {
	net.Conn
	held func() bool
}

func (c heldConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	for c.held() {
		time.Sleep(10 * time.Millisecond)
	}
	return n, err
}
