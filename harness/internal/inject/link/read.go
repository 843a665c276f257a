package link

import (
	"io"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// chunk is the result of one read from the member.
type chunk struct {
	data []byte
	err  error
	// sent is when the member sent the data. If the data has crossed another link, that is earlier than its arrival at this one.
	sent time.Time
	// Operation is the chunk at the link's failpoints. It is nil if the chunk is an error.
	*point.Operation
}

// While a failpoint delays the member's data, a connection holds the results of at most maxChunks reads, each of at most maxChunkSize
// bytes. Beyond that, the member has to wait, as it does when a TCP window is full, and its data takes longer than the delay.
const (
	maxChunks    = 1024
	maxChunkSize = 32 << 10
)

// SentAt returns when the member sent the data that Read has last returned. Only the goroutine that reads may call it.
func (c *Conn) SentAt() time.Time { return c.unread.sent }

// Read receives from the member. It blocks while a failpoint delays or holds the data, and returns [ErrCut] if the connection was cut. A
// delay counts from when the member sent the data, so it does not limit the bandwidth.
func (c *Conn) Read(b []byte) (int, error) {
	if c.isClosed() {
		return 0, c.mapError(io.ErrClosedPipe) // data that was read ahead is lost too
	}
	for len(c.unread.data) == 0 && len(b) > 0 {
		next := c.nextChunk(b)
		if next.err != nil {
			return 0, c.mapError(next.err)
		}
		pass, err := c.passReadPoints(next)
		if err != nil {
			return 0, err
		}
		if pass {
			c.unread = next
		}
	}

	n := copy(b, c.unread.data)
	c.unread.data = c.unread.data[n:]
	return n, nil
}

// passReadPoints passes a chunk through the failpoints for the member's data. It returns false if the chunk is lost.
func (c *Conn) passReadPoints(next chunk) (bool, error) {
	if c.readLost.Load() {
		return false, nil
	}
	delays := func(p point.Path) bool { return c.link.board.Can(p, point.Delay) }
	if c.ahead == nil && next.Waits() && slices.ContainsFunc(c.link.readPoints, delays) {
		c.ahead = make(chan chunk, maxChunks)
		go c.readAhead(c.ahead)
	}
	return c.apply(next.Wait(c.done), c.link.readPoints, &c.readLost)
}

// nextChunk returns the member's next data, which may be stored in b.
func (c *Conn) nextChunk(b []byte) chunk {
	if c.ahead == nil {
		return c.readChunk(b)
	}
	select {
	case next := <-c.ahead:
		if next.err != nil {
			c.ahead = nil // readAhead has returned
		}
		return next
	case <-c.done:
		return chunk{err: io.ErrClosedPipe}
	}
}

// readAhead reads from the member until a read fails, to learn when each chunk arrives. Without it, a chunk's delay could begin only when
// the previous chunk was delivered. TLS reads a few kilobytes at a time, so a large value would be delayed many times over.
func (c *Conn) readAhead(ahead chan<- chunk) {
	b := make([]byte, maxChunkSize)
	for {
		next := c.readChunk(b)
		next.data = slices.Clone(next.data)
		select {
		case ahead <- next:
		case <-c.done:
			return
		}
		if next.err != nil {
			return
		}
	}
}

// readChunk reads from the underlying connection into b, and evaluates the failpoints for the data.
func (c *Conn) readChunk(b []byte) chunk {
	n, err := c.Conn.Read(b)
	if err != nil {
		return chunk{err: err}
	}

	now := time.Now()
	next := chunk{data: b[:n], sent: now, Operation: c.link.board.Arrive(now, c.link.readPoints...)}
	if inner, isLink := c.Conn.(*Conn); isLink {
		next.sent = inner.unread.sent
	}
	return next
}

func (c *Conn) isClosed() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}
