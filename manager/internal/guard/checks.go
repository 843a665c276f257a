package guard

import (
	"context"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// checkMembers periodically checks which cluster each endpoint leads to, until ctx ends. Probes do that too, but they avoid an endpoint
// that has failed, so that endpoint would never be checked again while others answer.
func (p *pool) checkMembers(ctx context.Context) {
	began := time.Now()
	for pauseUntil(ctx, p.untilNextRound(began), p.recheck) {
		began = time.Now()
		h := p.history.Load()
		read := p.needsReads(h)
		var checking sync.WaitGroup
		for _, m := range p.dueForCheck(read) {
			checking.Go(func() { p.checkMember(ctx, m, h, read) })
		}
		checking.Wait()
	}
}

// untilNextRound returns the pause after a round of checks that began at the given time. A minority of the endpoints can move the client to
// another cluster only after a waiting time; see minority.go. The pause ends no later than that waiting time, and is not positive if that
// ended during the round.
func (p *pool) untilNextRound(began time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, from := p.minority(p.history.Load())
	if from.After(began) {
		return min(time.Until(from), p.cfg.Options.BackoffCap)
	}
	return p.cfg.Options.BackoffCap
}

// needsReads reports whether a round of checks must also try a linearizable read through each member, since a check alone passes without a
// quorum. The reads show whether the current cluster is still alive while an endpoint leads to another one, and whether a client from
// NewEtcdClient must use the discovered members.
func (p *pool) needsReads(h *history) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.disputed() && time.Since(h.lastRead()) >= p.cfg.Options.BackoffCap {
		return true
	}

	beyondDoubt := func(m *member) bool { return m.works() && m.failures == 0 && !m.quarantinedUntil.After(time.Now()) }
	return len(p.members) > len(p.configured) && !slices.ContainsFunc(p.configured, beyondDoubt)
}

// disputed reports whether a configured endpoint leads to the wrong server. The caller holds the lock.
func (p *pool) disputed() bool {
	return slices.ContainsFunc(p.configured, func(m *member) bool { return m.refusal != nil })
}

// dueForCheck returns the members, except learners, that have not passed a check for Options.SyncInterval. It includes the recently checked
// members too if all is set, or if a configured endpoint leads to the wrong server.
func (p *pool) dueForCheck(all bool) (due []*member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all = all || p.disputed()
	for _, m := range p.members {
		if m.refusal != nil && time.Since(m.dialedAt) > p.cfg.Options.SyncInterval {
			// Dial again, since the endpoint's name may resolve to the right server by now.
			p.disconnect(m)
		}
		if !m.learner && (all || !m.passedWithin(p.cfg.Options.SyncInterval, p.history.Load())) {
			due = append(due, m)
		}
	}
	return due
}

// checkMember checks that a member belongs to the cluster that h identifies. If read is set, it also tries a linearizable read through the
// member.
func (p *pool) checkMember(ctx context.Context, m *member, h *history, read bool) {
	c, err := p.dial(m)
	if err != nil {
		return
	}

	timeout := p.cfg.Options.RequestTimeout
	err = c.check(ctx, h, p.cfg.Options.longestRequest())
	if read && err == nil {
		p.recordCheck(m, h, nil)
		_, err = h.read(ctx, c, timeout, linearizable)
	}
	p.recordCheck(m, h, err)
	if read {
		p.recordRead(m, err == nil || IsAnswer(err))
	}
	p.recordWorking(m, isForeign(err) && c.hasLeader(ctx, timeout))
}

// recordRead records whether a round's linearizable read through a member was answered.
func (p *pool) recordRead(m *member, answered bool) {
	if answered {
		p.markAnswered(m, nil)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	m.unreadable = !answered
}

// hasLeader reports whether the server has a leader. The request needs no login, so it also works on a server of another cluster.
func (c *memberClient) hasLeader(ctx context.Context, timeout time.Duration) bool {
	_, err := c.ping(withStage(clientv3.WithRequireLeader(ctx), identifying), timeout)
	return err == nil
}

// passedWithin reports whether the member's connection has passed a check against h within the given time.
func (m *member) passedWithin(d time.Duration, h *history) bool {
	return m.client.session().admitted.Load() == h && time.Since(m.checkedAt) <= d
}
