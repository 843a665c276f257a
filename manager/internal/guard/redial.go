package guard

import (
	"context"
	"errors"
)

// Behind a load balancer, one endpoint leads to several members, and only a new connection reaches another. So when the watches have
// nowhere left to go, the pool dials a configured endpoint again, and keeps the new connection if it is better.

// redialWhenStuck makes a new connection to m each time it receives a signal on p.stuck, until ctx ends. One such goroutine runs for each
// configured endpoint, and each signal wakes only one of them.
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

// isBetter reports whether the fresh connection should replace the old one. The fresh connection must answer a linearizable read. The old
// one must have no data queued, and must either be silent or lead to a different member.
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
	// Keep a connection to a different cluster too, so that it counts in the vote on which cluster to follow.
	return err == nil || IsAnswer(err) || isForeign(err)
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
