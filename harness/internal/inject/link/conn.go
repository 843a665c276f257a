package link

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// Conn is a connection on a [Link]. Its writes and reads pass through the link's failpoints. While a failpoint holds data, as a frozen
// process or a firewall would, Read blocks and ignores deadlines. Write does not block, but buffers its data as TCP does. Held data arrives
// once the fault is healed, as it would through TCP retransmission.
type Conn struct {
	net.Conn
	link  *Link
	done  chan struct{}
	once  sync.Once
	isCut atomic.Bool

	// writeLost and readLost are set once bytes have been dropped in that direction. All later bytes are then dropped too, even after the
	// fault is healed, because a byte stream cannot have a gap.
	writeLost, readLost atomic.Bool
	stranded            atomic.Bool // Link.Strand has made the connection half-open
	uncounted           atomic.Bool // Unseen has excluded the connection from the link's counts

	// Only the goroutine that reads uses these two fields.
	ahead  chan chunk // the member's data, once a read has been delayed; see readAhead
	unread chunk      // the rest of the chunk that last passed the failpoints

	writes point.Queue // the write that a failpoint holds, and the writes behind it
}

// Unseen excludes the connection from [Link.Open] and [Link.Stranded]. The harness calls it for its own connections.
func (c *Conn) Unseen() { c.uncounted.Store(true) }

// Write sends b toward the member, and returns [ErrCut] if the connection was cut. It is called by one goroutine at a time.
func (c *Conn) Write(b []byte) (int, error) {
	if c.writeLost.Load() {
		return len(b), nil
	}
	write := c.link.board.Arrive(time.Now(), c.link.writePoints...)
	if c.writes.Holds(write) {
		held := slices.Clone(b)
		c.writes.Add(c.done, write, func(k point.Kind) bool {
			_, err := c.write(k, held)
			return err == nil && !c.writeLost.Load()
		})
		return len(b), nil
	}
	return c.write(write.Outcome(), b)
}

// write sends b, unless the failpoints have decided otherwise.
func (c *Conn) write(k point.Kind, b []byte) (int, error) {
	if pass, err := c.apply(k, c.link.writePoints, &c.writeLost); !pass {
		return len(b), err
	}
	return c.send(b)
}

// send writes b to the underlying connection.
func (c *Conn) send(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil && c.readLost.Load() {
		return len(b), nil
	}
	if err != nil {
		// The member has closed the connection. Delay this error by the same faults as data from the member. Otherwise the writer would see
		// the failure long before the reader, and gRPC, which waits for the reader to report it, would retry in a busy loop.
		failure := c.link.board.Arrive(time.Now(), c.link.readPoints...)
		pass, cut := c.apply(failure.Wait(c.done), c.link.readPoints, &c.readLost)
		switch {
		case cut != nil:
			return n, cut
		case !pass:
			return len(b), nil
		}
	}
	return n, c.mapError(err)
}

// apply carries out what the failpoints of one direction have decided for some data. It returns false if the data is lost.
func (c *Conn) apply(k point.Kind, points []point.Path, lost *atomic.Bool) (bool, error) {
	switch k {
	case point.Drop:
		if !lost.Swap(true) {
			go c.cutAfterHeal(points)
		}
	case point.Reset, point.Refuse:
		c.cut()
		return false, ErrCut
	case point.Abandoned:
		return false, c.mapError(io.ErrClosedPipe)
	}
	return !lost.Load(), nil
}

// cutAfterHeal cuts the connection once data can flow again through the failpoints that dropped its data.
func (c *Conn) cutAfterHeal(points []point.Path) {
	if c.link.board.AwaitFlow(c.done, points...) == nil {
		c.cut()
	}
}

// mapError returns ErrCut for an error that is due to a cut, and other errors unchanged.
func (c *Conn) mapError(err error) error {
	if err != nil && c.isCut.Load() {
		return ErrCut
	}
	return err
}

// cut closes the connection abruptly. On a TCP connection, the other side gets a reset.
func (c *Conn) cut() {
	c.isCut.Store(true)
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		// With linger 0, Close discards unsent data and sends RST instead of FIN.
		_ = tcp.SetLinger(0)
	}
	_ = c.Close()
}

// Close closes the connection and removes it from the link. Reads and writes under way return.
func (c *Conn) Close() error {
	err := io.ErrClosedPipe
	c.once.Do(func() {
		close(c.done)
		c.link.mu.Lock()
		delete(c.link.conns, c)
		c.link.mu.Unlock()
		err = c.Conn.Close()
	})
	return err
}
