package wire

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// DialContext connects a client in this process to the address of a member.
func (w *Wire) DialContext(ctx context.Context, address string) (net.Conn, error) {
	return w.Connect(address, ctx.Done(), func() (net.Conn, error) { return w.Dial(ctx, address) })
}

// Connect records a connection attempt to a member's address, calls dial, and puts the connection on the manager's own link. While a
// failpoint holds new connections, it blocks until done is closed.
func (w *Wire) Connect(address string, done <-chan struct{}, dial func() (net.Conn, error)) (net.Conn, error) {
	w.recordSend(delivery.Dials, "dial")
	member := w.At(address)
	use := func() { w.log(func(l *delivery.Log) { l.RecordUse(member) }) }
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
	c := &conn{Conn: onLink, member: member, record: w.Recorder.Connection(w.Cluster, member), logUse: use, openStreams: map[uint32]bool{}}
	c.onClose = func() { w.clients.checkAll(w.Recorder.Now()) }
	c.out = frameScanner{skip: len(preface), onFrame: c.onSend}
	c.in = frameScanner{onFrame: c.onRecv}
	return c, nil
}

// conn is one connection of a client to a member. It follows the HTTP/2 frames to know which streams the client is waiting on.
type conn struct {
	net.Conn
	member  string
	record  *recorder.OpenConnection
	logUse  func() // logs that the client uses the member
	once    sync.Once
	in, out frameScanner // each used by one goroutine at a time, as Read and Write are
	// These two functions are set by Wire.Relays for a separate program's connection. Otherwise process is nil.
	process func() int
	onClose func()

	mu          sync.Mutex
	openStreams map[uint32]bool // by HTTP/2 stream ID
	pendingLogs []pendingLog    // the responses that are on their way to a separate program, oldest first
}

// pendingLog logs a response once a read returns data that the member sent no earlier than the response. Under a delay, a read returns
// older data first. Logging the response at such a read would make a stale program look fresh.
type pendingLog struct {
	sent time.Time
	log  func()
}

// RemoteAddr returns the member's address, with its name.
func (c *conn) RemoteAddr() net.Addr {
	return delivery.MemberAddr{Addr: c.Conn.RemoteAddr(), Member: c.member}
}

// Read receives from the member.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.in.scan(b[:n])
		c.mu.Lock()
		waits := len(c.openStreams) > 0
		arrived := c.takeLogs(c.Conn.(*link.Conn).SentAt())
		c.mu.Unlock()
		for _, one := range arrived {
			one.log()
		}
		c.record.Heard(waits)
	}
	return n, err
}

// takeLogs removes and returns the pending logs of the responses that were sent up to the given time. The caller holds c.mu.
func (c *conn) takeLogs(until time.Time) []pendingLog {
	n := 0
	for n < len(c.pendingLogs) && !c.pendingLogs[n].sent.After(until) {
		n++
	}
	taken := c.pendingLogs[:n]
	c.pendingLogs = c.pendingLogs[n:]
	return taken
}

// Write sends to the member.
func (c *conn) Write(b []byte) (int, error) {
	c.logUse()
	c.out.scan(b)
	return c.Conn.Write(b)
}

// Close closes the connection. Undelivered writes are lost.
func (c *conn) Close() error {
	c.once.Do(c.record.Close)
	c.onClose()
	return c.Conn.Close()
}

// onSend updates the open streams and the record for an HTTP/2 frame that the client sends.
func (c *conn) onSend(f frame) {
	switch {
	case f.kind == headersFrame:
		c.mu.Lock()
		first := len(c.openStreams) == 0
		c.openStreams[f.stream] = true
		c.mu.Unlock()
		if first {
			c.record.Waits()
		}
	case f.kind == pingFrame:
		c.record.Ping()
	case f.kind == resetFrame:
		c.closeStream(f.stream)
	}
}

// onRecv updates the open streams and the record for an HTTP/2 frame that the client receives.
func (c *conn) onRecv(f frame) {
	switch {
	case f.kind == resetFrame, (f.kind == dataFrame || f.kind == headersFrame) && f.flags&endStream != 0:
		c.closeStream(f.stream)
	case f.kind == goAwayFrame && f.code == enhanceYourCalm:
		c.record.TooManyPings()
	}
}

func (c *conn) closeStream(stream uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.openStreams, stream)
	if len(c.openStreams) == 0 {
		c.record.Idles()
	}
}
