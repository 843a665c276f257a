package guard

import (
	"context"
	"errors"
)

// Behind a load balancer, one endpoint leads to several members, and only a new connection reaches another. So when the watches have
// nowhere left to go, the pool dials a configured endpoint again, and keeps the new connection if it is better.

// redialWhenStuck redials a configured endpoint until ctx ends, with pauses. Each signal reaches one endpoint.
func (p *pool) redialWhenStuck(ctx context.Context, m *member) {
	for {
		select {
		case <-p.stuck:
		case <-ctx.Done():
			return
		}

		old, err := p.dial(m)
		if err != nil || !old.connections.connected() {
			continue // gRPC is dialing already
		}
		fresh := newMemberClient(p, m)
		if p.isBetter(ctx, fresh, old) {
			p.replaceClient(m, fresh)
		} else {
			p.tasks.Go(fresh.close)
		}
		Pause(ctx, p.cfg.Options.maxSilence()/2)
	}
}

// isBetter reports whether a new connection answers a probe, while the old one is not busy, and is silent or leads to another member.
func (p *pool) isBetter(ctx context.Context, fresh, old *memberClient) bool {
	timeout := p.cfg.Options.longestRequest()
	s, err := fresh.identify(ctx, timeout)
	if err != nil || old.hasQueue(ctx) {
		return false
	}
	if s.server == old.session().server {
		if _, err := old.ping(withStage(ctx, checking), timeout); !errors.Is(err, context.DeadlineExceeded) {
			return false
		}
	}

	h := p.history.Load()
	if err = fresh.check(ctx, h, timeout); err == nil {
		_, err = h.read(ctx, fresh, p.cfg.Options.ProbeTimeout, linearizable)
	}
	return err == nil || IsAnswer(err) || isForeign(err) // a foreign server must get its vote
}

// replaceClient gives a member a new client. The watches on the old one break, and resume.
func (p *pool) replaceClient(m *member, fresh *memberClient) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disconnect(m)
	m.reset()
	m.client = fresh
	p.wake()
}
