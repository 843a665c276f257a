package virtual

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/stormwatch/stormwatch/internal/redact"
)

type dialer = func(ctx context.Context, address string) (net.Conn, error)

// withFallback returns the dialer for a client that may have its own. That comes first, since it may refuse or wait on purpose. The network
// takes over if it cannot resolve a member's name.
func (n *network) withFallback(own dialer) dialer {
	if own == nil {
		return n.dial
	}
	n.own.guardResolver()

	return func(ctx context.Context, address string) (net.Conn, error) {
		if _, isMember := n.route(address); !isMember {
			return own(ctx, address)
		}

		conn, err := n.own.dialOffline(ctx, own, address)
		if _, unresolved := errors.AsType[*net.DNSError](err); unresolved && ctx.Err() == nil {
			return n.dial(ctx, address)
		}
		if err != nil {
			n.own.failure.CompareAndSwap(nil, fmt.Sprintf("%s: %s", address, redact.Hide(err.Error())))
		}
		return conn, err
	}
}

// ownDialers keeps the dialers of clients from asking a real name server for a member.
type ownDialers struct {
	dialing atomic.Int64
	failure atomic.Value // the first, as text

	mu      sync.Mutex
	restore func() // nil until a client has a dialer
}

func (o *ownDialers) dialOffline(ctx context.Context, own dialer, address string) (net.Conn, error) {
	o.dialing.Add(1)
	defer o.dialing.Add(-1)
	return own(offlineContext{ctx}, address)
}

// guardResolver keeps the default resolver offline during each dial. That covers dialers that do not pass their context on.
func (o *ownDialers) guardResolver() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.restore != nil {
		return
	}

	resolver := net.DefaultResolver
	preferGo := resolver.PreferGo
	dial := resolver.Dial
	o.restore = func() {
		resolver.PreferGo = preferGo
		resolver.Dial = dial
	}

	resolver.PreferGo = true
	resolver.Dial = func(ctx context.Context, network, server string) (net.Conn, error) {
		switch {
		case o.dialing.Load() > 0:
			return refuseQuery(ctx, network, server)
		case dial != nil:
			return dial(ctx, network, server)
		}
		return new(net.Dialer).DialContext(ctx, network, server)
	}
}

// close restores the default resolver. It returns an error if a dialer has kept its client from a member.
func (o *ownDialers) close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.restore != nil {
		o.restore()
	}

	failure := o.failure.Load()
	if failure == nil && o.dialing.Load() > 0 {
		failure = "a member: it has not returned"
	}
	if failure == nil {
		return nil
	}
	return fmt.Errorf("a client's own dialer did not reach %s; the simulated network takes over only from dialers that return a "+
		"*net.DNSError in time, which they may wrap with %%w", failure)
}

func refuseQuery(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("virtual time has no name server")
}

// offlineContext makes any net.Resolver look up addresses without a query. The type of the key for that is internal to Go.
type offlineContext struct{ context.Context }

func (c offlineContext) Value(key any) any {
	if fmt.Sprint(reflect.TypeOf(key)) != "nettrace.LookupIPAltResolverKey" {
		return c.Context.Value(key)
	}
	return func(_ context.Context, _, host string) ([]net.IPAddr, error) {
		offline := net.Resolver{PreferGo: true, Dial: refuseQuery}
		return offline.LookupIPAddr(c.Context, host)
	}
}
