package sockets

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"strings"

	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/front"
	"github.com/stormwatch/stormwatch/harness/internal/members"
	"github.com/stormwatch/stormwatch/harness/wire"
)

// door is an extra address of a member, dedicated to one out-of-process manager. It records the traffic that the dialer and interceptors
// record for an in-process manager:
//
//	client ──► Proxy ═ the manager's own link ═ the link of all clients ═► front ── the manager's interceptors ──► member
type door struct {
	*Proxy
	front *front.Server
}

// Doors returns a function that opens a member's door for one manager, and returns the client URL to use. of returns the proxies of a
// member.
func Doors[M members.Host](c *members.Cluster[M], manager int, of func(M) *Proxies) func(member string) (url string, err error) {
	w := c.Wire(manager)
	scheme := members.Scheme(c.Env.Certificates) + "://"
	var door func(string) (string, error)
	door = func(name string) (string, error) {
		m, err := c.Member(name)
		if err != nil {
			return "", err
		}
		address, err := of(m).door(w, func(advertised string) string {
			// A client may follow the member list, so the list must point to doors. Dead URLs stay unchanged.
			if own, err := door(c.NameByAddress(strings.TrimPrefix(advertised, scheme))); err == nil {
				return own
			}
			return advertised
		})
		return scheme + address, err
	}
	return door
}

// door returns the address at which the member serves the manager of a wire. advertise returns what the manager is told in place of a
// client URL in the member list.
func (p *Proxies) door(w *wire.Wire, advertise func(url string) string) (address string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.doors[w]; d != nil {
		return d.Address(), nil
	}
	d := &door{}
	d.front, err = front.New(front.Options{
		Certificates: p.member.Env.Certificates, Dial: p.dial, Client: w.Interceptors(), RoundTrip: w.RoundTrip, Advertise: advertise,
		Server: []grpc.ServerOption{grpc.MaxRecvMsgSize(math.MaxInt32)}, // the member refuses large requests, so the wire sees it
	})
	if err == nil {
		d.Proxy, err = listen(AnyPort)
	}
	if err != nil {
		if d.front != nil {
			d.front.Close()
		}
		return "", fmt.Errorf("member %s: %w", p.member, err)
	}
	d.serve(func(c net.Conn) (net.Conn, io.Reader, error) {
		member, err := w.Connect(p.member.Address, d.done, func() (net.Conn, error) { return d.over(p.member.Clients, d.front.Address) })
		if err == nil {
			w.Relays(c, member)
		}
		return member, c, err
	})
	p.doors[w] = d
	return d.Address(), nil
}

// dial connects to the member itself, bypassing all links.
func (p *Proxies) dial(ctx context.Context, protocol string) (net.Conn, error) {
	to := p.Clients.to()
	if to == "" {
		return nil, errors.New("the member is down")
	}
	conn, err := Dial(ctx, to)
	if err != nil || p.member.Env.Certificates == nil {
		return conn, err
	}
	config := p.member.Env.Certificates.Client().Clone() // the current ones: they may have been replaced
	config.ServerName, _, _ = net.SplitHostPort(to)
	config.NextProtos = []string{protocol}
	return tls.Client(conn, config), nil
}

func (d *door) close() {
	d.Proxy.close()
	d.front.Close()
}
