// Package proxy puts proxies in front of the members, for the engines whose members listen on real sockets. Every connection passes
// through a link, which is where network faults are injected. Begin with [Open].
//
//	client ──► Proxy ═ link ═► member ◄═ link ═ Proxy ◄── other members
//	           advertised       listens on        advertised
//	           client URL       hidden addresses  peer URL
//
// The proxies' addresses are the advertised ones, so no client and no member can bypass a link. If a member is a separate process,
// a [Server] also intercepts its calls.
package proxy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
)

// Proxies are the two proxies in front of a member, one for clients and one for peers. They stay open while the member is down.
type Proxies struct {
	Clients, Peers *Proxy
	member         *members.Member
	// anonymous is the link for callers that are not known to be members.
	anonymous *link.Link

	mu       sync.Mutex            // guards the fields below
	links    map[string]*peerLinks // by the name of the peer
	managers map[*wire.Wire]*managerProxy
}

// peerLinks are the links between two members: each opens connections to the other.
type peerLinks struct{ from, to *link.Link }

// IdentifyFunc returns the name of the member that opened a peer connection, or "" if it is unknown. It may consume bytes from the
// connection, so the data to forward must be read from in.
type IdentifyFunc func(net.Conn) (name string, in io.Reader, err error)

// Open opens the proxies of a member and gives it their addresses. client chooses the client address; if it is nil or returns "", a free
// port is used.
func Open(m *members.Member, client func(cluster, member string) string, identify IdentifyFunc) (*Proxies, error) {
	p := &Proxies{member: m, anonymous: link.Plain(m.Env.Board), links: map[string]*peerLinks{}, managers: map[*wire.Wire]*managerProxy{}}
	address := AnyPort
	if client != nil {
		address = cmp.Or(client(m.Cluster, m.Name), AnyPort)
	}
	var err error
	if p.Clients, err = listen(address); err != nil {
		return nil, fmt.Errorf("member %s: %w", m, err)
	}
	if p.Peers, err = listen(AnyPort); err != nil {
		p.Clients.close()
		return nil, fmt.Errorf("member %s: %w", m, err)
	}
	p.Clients.serve(func(c net.Conn) (net.Conn, io.Reader, error) {
		member, err := p.Clients.dialOver(m.Clients, p.Clients.upstreamAddress)
		return member, c, err
	})
	p.Peers.serve(func(c net.Conn) (net.Conn, io.Reader, error) { return p.fromPeer(c, identify) })
	m.Address, m.PeerURL = p.Clients.Address(), "http://"+p.Peers.Address()
	return p, nil
}

// InternalDialer returns a function that connects a client within the harness to the address of a member, over the link of the member's
// clients. proxiesOf returns the proxies of a member.
func InternalDialer[M members.Host](c *members.Cluster[M], proxiesOf func(M) *Proxies) func(context.Context, string) (net.Conn, error) {
	return func(_ context.Context, address string) (net.Conn, error) {
		m, err := c.Member(c.NameByAddress(address))
		if err != nil {
			return nil, err
		}
		p := proxiesOf(m)
		return p.Clients.dialOver(m.Base().Clients, p.Clients.upstreamAddress)
	}
}

// fromPeer connects a calling peer over that peer's link.
func (p *Proxies) fromPeer(c net.Conn, identify IdentifyFunc) (net.Conn, io.Reader, error) {
	if p.Peers.upstreamAddress() == "" {
		// Refuse before calling identify, which is slow, because the peers of a dead member redial constantly.
		return nil, nil, link.ErrRefused
	}
	name, in, err := identify(c)
	if err != nil {
		return nil, nil, err
	}
	p.mu.Lock()
	l := p.anonymous
	if known, ok := p.links[name]; ok {
		l = known.from
	}
	p.mu.Unlock()
	member, err := p.Peers.dialOver(l, p.Peers.upstreamAddress)
	return member, in, err
}

// LinkTo makes the links between two members of a cluster.
func (p *Proxies) LinkTo(other *Proxies) {
	between := func(from, to *Proxies) *link.Link {
		return link.BetweenPeers(to.member.Env.Board, to.member.Cluster, from.member.Name, to.member.Name)
	}
	toward, back := between(p, other), between(other, p)
	p.addPeer(other, peerLinks{from: back, to: toward})
	other.addPeer(p, peerLinks{from: toward, to: back})
}

func (p *Proxies) addPeer(other *Proxies, l peerLinks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.links[other.member.Name] = &l
}

// Up lets every link that starts or ends at the member take connections.
func (p *Proxies) Up() { p.eachLink((*link.Link).Up) }

// Down cuts every connection from and to the member, and refuses new ones until Up. Peers are refused until the member listens again.
func (p *Proxies) Down() {
	p.Peers.SetUpstream("")
	p.eachLink((*link.Link).Down)
}

func (p *Proxies) eachLink(f func(*link.Link)) {
	f(p.member.Clients)
	f(p.anonymous)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		f(l.from)
		f(l.to)
	}
}

// Close closes the proxies and every connection through them, and blocks until their goroutines have ended.
func (p *Proxies) Close() {
	p.Clients.close()
	p.Peers.close()
	p.mu.Lock()
	managers := slices.Collect(maps.Values(p.managers))
	p.mu.Unlock()
	for _, d := range managers {
		d.close()
	}
}
