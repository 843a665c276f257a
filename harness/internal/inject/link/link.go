// Package link injects network faults into byte connections, from clients to a member or from one member to another. It does so with
// failpoints; see package point. All engines send their client connections through it. Start reading at [Link] and [Conn].
//
//	          ┌────────────────── Link ──────────────────┐
//	caller ───┤ Admit ─► Conn.Write ── toward ──►        ├─── member
//	       ◄──┤          Conn.Read  ◄─ back ───          │
//	          └──────────── fault points ────────────────┘
package link

import (
	"errors"
	"net"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// ErrRefused is returned for a connection that a failpoint refused, or whose member is down.
var ErrRefused = errors.New("link: connection refused by a fault point")

// ErrCut is returned on a connection that was cut, by a failpoint or by [Link.Cut].
var ErrCut = errors.New("link: connection reset by a fault point")

// Link is the network path between two parties, and tracks the connections on that path. It has failpoints for new connections, and for the
// data in each direction. It is safe for concurrent use.
type Link struct {
	board                   *point.Board
	accept                  []point.Path
	writePoints, readPoints []point.Path

	mu    sync.Mutex
	conns map[*Conn]struct{}
	down  bool
}

// ToClients makes the link between a member and its clients.
func ToClients(b *point.Board, cluster, member string) *Link {
	return newLink(b, cluster, member, point.ClientAccept, point.ClientRead, point.ClientWrite)
}

// OfManager makes the link between a member and the clients of the manager with the given number. Their connections also pass through the
// link from [ToClients], so a fault can affect one manager or all clients.
func OfManager(b *point.Board, cluster, member string, manager int) *Link {
	return newLink(b, cluster, member, point.ClientAccept.Of(manager), point.ClientRead.Of(manager), point.ClientWrite.Of(manager))
}

func newLink(b *point.Board, cluster, member string, accept, toward, back point.Name) *Link {
	l := Plain(b)
	l.accept = []point.Path{b.Path(cluster, member, accept)}
	l.writePoints = []point.Path{b.Path(cluster, member, toward)}
	l.readPoints = []point.Path{b.Path(cluster, member, back)}
	return l
}

// BetweenPeers makes the link for the connections that one member opens to another. In each direction, data passes through the sender's
// failpoint and then the receiver's.
func BetweenPeers(b *point.Board, cluster, from, to string) *Link {
	l := Plain(b)
	l.writePoints, l.readPoints = PeerPoints(b, cluster, from, to), PeerPoints(b, cluster, to, from)
	return l
}

// Plain makes a link without failpoints. Its connections can still be cut, and it can be taken down.
func Plain(b *point.Board) *Link { return &Link{board: b, conns: map[*Conn]struct{}{}} }

// PeerPoints returns the failpoints that raft traffic from one member to another passes, in order.
func PeerPoints(b *point.Board, cluster, from, to string) []point.Path {
	return []point.Path{
		b.Path(cluster, from, point.PeerSend(to)),
		b.Path(cluster, to, point.PeerRecv(from)),
	}
}

// Admit evaluates the failpoints for a new connection. It blocks while a failpoint holds the connection, or until done is closed. It
// returns an error if the connection must not be made.
func (l *Link) Admit(done <-chan struct{}) error {
	l.mu.Lock()
	down := l.down
	l.mu.Unlock()
	if down {
		return ErrRefused
	}
	for _, p := range l.accept {
		switch l.board.Pass(done, p) {
		case point.Drop, point.Refuse:
			return ErrRefused
		case point.Reset:
			return ErrCut
		case point.Abandoned:
			return net.ErrClosed
		}
	}
	return nil
}

// Wrap puts an established connection to the member on the link. The caller uses the returned connection and closes it. If the link has
// gone down, Wrap closes c and returns an error.
func (l *Link) Wrap(c net.Conn) (*Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return nil, errors.Join(ErrRefused, c.Close())
	}
	conn := &Conn{Conn: c, link: l, done: make(chan struct{})}
	l.conns[conn] = struct{}{}
	return conn, nil
}

// Open counts the connections on the link.
func (l *Link) Open() int { return l.count(func(*Conn) bool { return true }) }

func (l *Link) count(match func(*Conn) bool) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		if !c.uncounted.Load() && match(c) {
			n++
		}
	}
	return n
}

// Cut resets every connection on the link, idle ones too.
func (l *Link) Cut() {
	l.mu.Lock()
	conns := make([]*Conn, 0, len(l.conns))
	for c := range l.conns {
		conns = append(conns, c)
	}
	l.mu.Unlock()
	for _, c := range conns {
		c.cut()
	}
}

// Strand makes every existing connection on the link half-open: all data is silently lost in both directions. New connections work. Unlike
// with real TCP, if one side closes a half-open connection, the other side is closed too.
func (l *Link) Strand() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		c.stranded.Store(true)
		c.writeLost.Store(true)
		c.readLost.Store(true)
	}
}

// Stranded counts the half-open connections on the link that neither side has closed.
func (l *Link) Stranded() int { return l.count(func(c *Conn) bool { return c.stranded.Load() }) }

// Down cuts every connection and refuses new ones until Up: the member behind the link is gone.
func (l *Link) Down() {
	l.mu.Lock()
	l.down = true
	l.mu.Unlock()
	l.Cut()
}

// Up undoes Down: the link takes new connections again.
func (l *Link) Up() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = false
}
