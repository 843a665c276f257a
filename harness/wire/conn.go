package wire

import (
	"context"
	"fmt"
	"net"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/told"
	"github.com/stormwatch/stormwatch/harness/record"
)

// dial connects a client in this process to the address of a member.
func (w *Wire) dial(ctx context.Context, address string) (net.Conn, error) {
	return w.Connect(address, ctx.Done(), func() (net.Conn, error) { return w.Dial(ctx, address) })
}

// Connect counts an attempt to connect to the address of a member, and makes the connection by calling dial, over the manager's own link.
// It blocks while the link holds it, until done is closed.
func (w *Wire) Connect(address string, done <-chan struct{}, dial func() (net.Conn, error)) (net.Conn, error) {
	w.sends(record.Dials, "dial")
	member := w.At(address)
	use := func() { w.log(func(l *told.Log) { l.Use(member) }) }
	use()
	own := w.linkTo(member)
	if err := own.Admit(done); err != nil {
		return nil, fmt.Errorf("dial %s: %w", address, err)
	}
	raw, err := dial()
	if err != nil {
		return nil, err
	}
	onLink, err := own.Wrap(raw)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", address, err)
	}
	c := &conn{Conn: onLink, recorded: w.Recorder.Connection(w.Cluster, member), use: use, waiting: map[uint32]bool{}}
	c.out = scanner{skip: len(preface), frame: c.sent}
	c.in = scanner{frame: c.received}
	return c, nil
}

// conn is one connection of a client to a member. It follows the HTTP/2 frames to know which streams the client is waiting on.
type conn struct {
	net.Conn
	recorded *record.OpenConnection
	use      func() // logs that the client uses the member
	once     sync.Once
	in, out  scanner // each used by one goroutine at a time, as Read and Write are
	// process and closed are set by Relays.
	process func() int
	closed  func()

	mu       sync.Mutex
	waiting  map[uint32]bool // the open streams
	underWay []func()        // log the responses that the next read delivers
}

// Read receives from the member.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.in.scan(b[:n])
		c.mu.Lock()
		waits, arrived := len(c.waiting) > 0, c.underWay
		c.underWay = nil
		c.mu.Unlock()
		for _, log := range arrived {
			log()
		}
		c.recorded.Heard(waits)
	}
	return n, err
}

// Write sends to the member.
func (c *conn) Write(b []byte) (int, error) {
	c.use()
	c.out.scan(b)
	return c.Conn.Write(b)
}

// Close closes the connection. Undelivered writes are lost.
func (c *conn) Close() error {
	c.once.Do(c.recorded.Close)
	if c.closed != nil {
		c.closed()
	}
	return c.Conn.Close()
}

// sent follows a frame to the member.
func (c *conn) sent(f frame) {
	switch {
	case f.kind == headersFrame:
		c.mu.Lock()
		first := len(c.waiting) == 0
		c.waiting[f.stream] = true
		c.mu.Unlock()
		if first {
			c.recorded.Waits()
		}
	case f.kind == pingFrame:
		c.recorded.Ping()
	case f.kind == resetFrame:
		c.ended(f.stream)
	}
}

// received follows a frame from the member.
func (c *conn) received(f frame) {
	switch {
	case f.kind == resetFrame, (f.kind == dataFrame || f.kind == headersFrame) && f.flags&endStream != 0:
		c.ended(f.stream)
	case f.kind == goAwayFrame && f.code == enhanceYourCalm:
		c.recorded.TooManyPings()
	}
}

func (c *conn) ended(stream uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiting, stream)
	if len(c.waiting) == 0 {
		c.recorded.Idles()
	}
}
