package guard

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"
)

// Any address may lead to the wrong server: another etcd may take it over, one member may be restored alone, and an advertised
// "http://localhost:2379" leads each client to its own machine. So a server is checked on each connection, and again by each probe:
//
//	connect ─► compare ids ─► log in ─► read the history's facts ─► requests
//
// One that fails is refused. Only the configuration says which cluster is meant, so only a majority of the configured endpoints begins a
// new history. Those that do not answer count against it: otherwise an outage would hand the client to whichever etcd has taken one over.

// client returns the member's client, once its server has shown that it belongs to the current history, and that history. Each step that
// this takes has its own timeout.
func (p *pool) client(ctx context.Context, m *member, timeout time.Duration) (*memberClient, *history, error) {
	for {
		h := p.history.Load()
		c, err := p.dial(m)
		if err != nil || c.session().admitted.Load() == h {
			return c, h, err
		}

		err = c.check(ctx, h, timeout)
		p.recordCheck(m, h, err)
		if err != nil && p.history.Load() == h {
			return nil, nil, err
		}
	}
}

// recordCheck records the outcome of checking m against h. Requests and watches keep away from a wrong server until it passes a check.
func (p *pool) recordCheck(m *member, h *history, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.history.Load() != h:
	case err == nil:
		m.checkedAt = time.Now()
		m.refusal = nil
	case errors.Is(err, errWrongMember), isForeign(err):
		if m.refusal == nil {
			p.cfg.Logger.Warn("endpoint leads to the wrong server", zap.String("endpoint", m.endpoint), zap.Error(err))
			p.reviewMembers()
		}
		m.checkedAt = time.Now()
		m.refusal = err
		m.client.session().admitted.Store(nil)
		p.fail(m)
		m.failures = lostAfter
		p.countVotes(h)
	}
}

// countVotes begins the history after h if a majority of the configured endpoints have just shown the same foreign cluster, and are still
// connected to it. The caller holds the lock.
func (p *pool) countVotes(h *history) {
	voters := make(map[uint64][]*member)
	for _, m := range p.configured {
		var foreign *foreignError
		if errors.As(m.refusal, &foreign) && m.client.session().identified() && time.Since(m.checkedAt) < p.cfg.Options.maxSilence() {
			voters[foreign.clusterID] = append(voters[foreign.clusterID], m)
		}
	}

	for clusterID, majority := range voters {
		if 2*len(majority) <= len(p.configured) {
			continue
		}
		p.history.Store(&history{number: h.number + 1, evidence: evidence{clusterID: clusterID}})
		for _, m := range p.members {
			m.reset()
			if !slices.Contains(majority, m) {
				p.fail(m) // the history has no facts yet, and a server of the old one with the same id must not supply them
			}
		}
		p.reviewMembers()
	}
}

// reviewMembers has the members listed and checked at once, and wakes all watches. The caller holds the lock.
func (p *pool) reviewMembers() {
	signal(p.resync)
	signal(p.recheck)
	p.wake()
}

// checkMembers checks the members that the probes leave out, until ctx ends. Otherwise an endpoint that has failed once would have no say
// for as long as others answer.
func (p *pool) checkMembers(ctx context.Context) {
	for pauseUntil(ctx, p.cfg.Options.BackoffCap, p.recheck) {
		h := p.history.Load()
		var checking tasks
		for _, m := range p.dueForCheck() {
			if c, err := p.dial(m); err == nil {
				checking.Go(func() { p.recordCheck(m, h, c.check(ctx, h, p.cfg.Options.longestRequest())) })
			}
		}
		checking.Wait()
	}
}

// dueForCheck returns the members that have not passed a check for Options.SyncInterval, or all while a configured one is refused.
func (p *pool) dueForCheck() (due []*member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	disputed := slices.ContainsFunc(p.configured, func(m *member) bool { return m.refusal != nil })
	for _, m := range p.members {
		if m.refusal != nil && time.Since(m.dialedAt) > p.cfg.Options.SyncInterval {
			p.disconnect(m) // its name may lead to the right server by now
		}
		if !m.learner && (disputed || !m.passedWithin(p.cfg.Options.SyncInterval, p.history.Load())) {
			due = append(due, m)
		}
	}
	return due
}

// passedWithin reports whether the member's connection has passed a check against h within the given time.
func (m *member) passedWithin(d time.Duration, h *history) bool {
	return m.client.session().admitted.Load() == h && time.Since(m.checkedAt) <= d
}
