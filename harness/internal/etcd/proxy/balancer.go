package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
)

// BalancerFunc opens two addresses of a member for a manager's load balancer. Connections to the address traffic must begin with a PROXY
// protocol header, and are recorded as the manager's. The address checks is for health checks, which suffer the same faults but are not
// recorded.
type BalancerFunc func(member string) (traffic, checks string, err error)

// BalancerEndpoints is like [ManagerEndpoints], for a manager behind a load balancer. As in production, the URLs in etcd's member list
// bypass the balancer. onBypass is called for each connection to one of those URLs.
func BalancerEndpoints[M members.Host](c *members.Cluster[M], manager int, proxiesOf func(M) *Proxies, onBypass func()) BalancerFunc {
	w := c.Wire(manager)
	direct := wireEndpoints(c, w, proxiesOf, onBypass)
	return func(name string) (traffic, checks string, err error) {
		m, err := c.Member(name)
		if err != nil {
			return "", "", err
		}
		if _, err := direct(name); err != nil {
			return "", "", err
		}
		return proxiesOf(m).balancerAddresses(w)
	}
}

// balancerAddresses returns the two addresses for the load balancer of w's manager, and opens them on first use.
func (p *Proxies) balancerAddresses(w *wire.Wire) (traffic, checks string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.managers[w]
	own := link.OfManager(w.Board, w.Cluster, p.member.Name, w.Manager)
	for _, connect := range []connectFunc{
		func(c net.Conn) (net.Conn, io.Reader, error) {
			client, in, err := readProxyHeader(c)
			if err != nil {
				return nil, nil, err
			}
			member, err := p.connectManager(w, d, client)
			return member, in, err
		},
		func(c net.Conn) (net.Conn, io.Reader, error) {
			member, err := p.connectUnrecorded(own, d)
			return member, c, err
		},
	}[len(d.balancer):] {
		extra, err := listen(AnyPort)
		if err != nil {
			return "", "", fmt.Errorf("member %s: %w", p.member, err)
		}
		extra.serve(connect)
		d.balancer = append(d.balancer, extra)
	}
	return d.balancer[0].Address(), d.balancer[1].Address(), nil
}

// connectUnrecorded connects to the member over a manager's own link, without counting as one of its connections.
func (p *Proxies) connectUnrecorded(own *link.Link, d *managerProxy) (net.Conn, error) {
	if err := own.Admit(d.done); err != nil {
		return nil, err
	}
	member, err := d.dialOver(p.member.Clients, p.Clients.upstreamAddress)
	if err != nil {
		return nil, err
	}
	member.(*link.Conn).Unseen()
	return own.Wrap(member)
}

// forwardedConn is a connection from a load balancer that reports the addresses of the original client connection, so that the harness can
// find the process that made it.
type forwardedConn struct {
	net.Conn
	remote, local net.Addr
}

func (c forwardedConn) RemoteAddr() net.Addr { return c.remote }
func (c forwardedConn) LocalAddr() net.Addr  { return c.local }

// readProxyHeader reads a header such as "PROXY TCP4 127.0.0.1 127.0.0.1 40000 2379". in yields what follows it.
func readProxyHeader(c net.Conn) (client net.Conn, in io.Reader, err error) {
	buffered := bufio.NewReader(c)
	line, err := buffered.ReadSlice('\n')
	if err != nil {
		return nil, nil, err
	}
	if f := strings.Fields(string(line)); len(f) == 6 && f[0] == "PROXY" {
		remote, remoteErr := netip.ParseAddrPort(net.JoinHostPort(f[2], f[4]))
		local, localErr := netip.ParseAddrPort(net.JoinHostPort(f[3], f[5]))
		if remoteErr == nil && localErr == nil {
			return forwardedConn{c, net.TCPAddrFromAddrPort(remote), net.TCPAddrFromAddrPort(local)}, buffered, nil
		}
	}
	return nil, nil, fmt.Errorf("%q is not a PROXY header", line)
}
