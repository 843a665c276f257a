package proxy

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

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

// managerProxy is an extra address of a member, dedicated to one out-of-process manager. It records the traffic that the dialer and
// interceptors record for an in-process manager:
//
//	client ──► Proxy ═ the manager's own link ═ the link of all clients ═► proxy.Server ── the manager's interceptors ──► member
type managerProxy struct {
	*Proxy
	server *Server
	// balancer has the addresses for the manager's load balancer, if it has one: for its traffic, and for health checks.
	balancer []*Proxy
}

// ManagerEndpoints returns a function that opens a member's proxy for one manager, and returns the client URL to use. proxiesOf returns
// the proxies of a member.
func ManagerEndpoints[M members.Host](
	c *members.Cluster[M], manager int, proxiesOf func(M) *Proxies,
) func(member string) (url string, err error) {
	return wireEndpoints(c, c.Wire(manager), proxiesOf, func() {})
}

// wireEndpoints does the work of ManagerEndpoints. onConnect is called for each connection to one of the endpoints.
func wireEndpoints[M members.Host](
	c *members.Cluster[M], w *wire.Wire, proxiesOf func(M) *Proxies, onConnect func(),
) func(member string) (url string, err error) {
	scheme := members.Scheme(c.Env.Certificates) + "://"
	var endpoint func(string) (string, error)
	endpoint = func(name string) (string, error) {
		m, err := c.Member(name)
		if err != nil {
			return "", err
		}
		address, err := proxiesOf(m).managerAddress(w, onConnect, func(advertised string) string {
			// A manager may switch to the endpoints in the member list, so the list must point to this manager's proxies. A URL that
			// belongs to no member stays unchanged.
			if own, err := endpoint(c.NameByAddress(strings.TrimPrefix(advertised, scheme))); err == nil {
				return own
			}
			return advertised
		})
		return scheme + address, err
	}
	return endpoint
}

// managerAddress returns the address of the member's proxy for w's manager, and opens that proxy on first use. advertise maps each client
// URL in the member list to the URL that this manager should see.
func (p *Proxies) managerAddress(w *wire.Wire, onConnect func(), advertise func(url string) string) (address string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.managers[w]; d != nil {
		return d.Address(), nil
	}
	d := &managerProxy{}
	d.server, err = NewServer(ServerOptions{
		Certificates: p.member.Env.Certificates, Dial: p.dial, Client: w.Interceptors(), RoundTrip: w.RoundTrip, Advertise: advertise,
		// Accept requests of any size, so that the member itself refuses a large one and the refusal is recorded.
		Server: []grpc.ServerOption{grpc.MaxRecvMsgSize(math.MaxInt32)},
	})
	if err == nil {
		d.Proxy, err = listen(AnyPort)
	}
	if err != nil {
		if d.server != nil {
			d.server.Close()
		}
		return "", fmt.Errorf("member %s: %w", p.member, err)
	}
	d.serve(func(c net.Conn) (net.Conn, io.Reader, error) {
		onConnect()
		member, err := p.connectManager(w, d, c)
		return member, c, err
	})
	p.managers[w] = d
	return d.Address(), nil
}

// connectManager opens the recorded connection to the member for a connection that a manager has made.
func (p *Proxies) connectManager(w *wire.Wire, d *managerProxy, accepted net.Conn) (net.Conn, error) {
	member, err := w.Connect(p.member.Address, d.done, func() (net.Conn, error) {
		return d.dialOver(p.member.Clients, d.server.Address)
	})
	if err == nil {
		w.Relays(accepted, member)
	}
	return member, err
}

// dial connects to the member itself, bypassing all links.
func (p *Proxies) dial(ctx context.Context, protocol string) (net.Conn, error) {
	to := p.Clients.upstreamAddress()
	if to == "" {
		return nil, errors.New("the member is down")
	}
	conn, err := Dial(ctx, to)
	if err != nil || p.member.Env.Certificates == nil {
		return conn, err
	}
	config := p.member.Env.Certificates.Client().Clone() // fetched on each dial, because certificates can be rotated
	config.ServerName, _, _ = net.SplitHostPort(to)
	config.NextProtos = []string{protocol}
	return tls.Client(conn, config), nil
}

func (p *managerProxy) close() {
	p.Proxy.close()
	for _, extra := range p.balancer {
		extra.close()
	}
	p.server.Close()
}
