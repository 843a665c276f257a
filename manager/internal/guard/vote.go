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
// A server that fails the check is refused. Only the configuration defines which cluster is meant, so only configured endpoints can switch
// the client to another cluster, which begins a new history. A majority of them does so at once, unless they have only dropped out of a
// cluster that still works. Endpoints that do not answer count against the switch. Otherwise, during a short outage, the client would
// follow any etcd that has taken over one address. For a long outage, see minority.go.
//
// The first server to answer begins the first history. If it belongs to another etcd, it is followed until the others outvote it.

// client returns the member's client and the current history, once the member's server has passed a check against that history. The timeout
// applies to each step of the check.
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
		m.dissent = nil
	case errors.Is(err, errWrongMember), isForeign(err):
		if m.refusal == nil {
			p.cfg.Logger.Warn("endpoint leads to the wrong server", zap.String("endpoint", m.endpoint), zap.Error(err))
			p.reviewMembers()
		}
		m.checkedAt = time.Now()
		m.refusal = err
		m.recordDissent(err)
		m.client.session().admitted.Store(nil)
		p.fail(m)
		m.failures = lostAfter
		p.countVotes(h, m)
	}
}

// countVotes switches from h to a new history if a majority of the configured endpoints have recently led to the same other cluster, and
// are still connected to it. It also switches if the member that was just refused belongs to a minority that has waited long enough; see
// minority.go. The caller holds the lock.
func (p *pool) countVotes(h *history, refused *member) {
	voters := make(map[uint64][]*member)
	for _, m := range p.configured {
		var foreign *foreignError
		if errors.As(m.refusal, &foreign) && m.client.session().identified() && time.Since(m.checkedAt) < p.cfg.Options.maxSilence() {
			voters[foreign.clusterID] = append(voters[foreign.clusterID], m)
		}
	}

	for _, majority := range voters {
		if 2*len(majority) > len(p.configured) && !p.survivesWithout(h, majority) {
			p.follow(h, majority)
			return
		}
	}
	if minority, from := p.minority(h); slices.Contains(minority, refused) && !time.Now().Before(from) {
		p.follow(h, minority)
	}
}

// survivesWithout reports whether the current cluster has lost the members behind the voters, and may still work through a discovered
// member. That is so if the only configured member has lost its data, and has come back as an empty cluster. Following it would empty the
// watches. The caller holds the lock.
func (p *pool) survivesWithout(h *history, voters []*member) bool {
	if slices.ContainsFunc(voters, func(m *member) bool { return !p.hasLostMember(h, m) }) {
		return false
	}
	discovered := slices.Clone(p.members[len(p.configured):])
	others := slices.DeleteFunc(discovered, func(m *member) bool { return slices.ContainsFunc(voters, m.is) })
	if slices.ContainsFunc(others, (*member).works) {
		return true
	}

	mayReturn := func(m *member) bool {
		hasPassedCheck := !m.checkedAt.IsZero() && m.refusal == nil
		return hasPassedCheck && !m.learner
	}
	if !slices.ContainsFunc(others, mayReturn) {
		return false
	}

	// The other members may only be reconnecting, or electing a leader. So the voters have to wait as long as a minority does.
	since := voters[0].dissent.workingSince
	return since.IsZero() || time.Now().Before(p.abandonAt(h, since))
}

// hasLostMember reports whether a voter last led to a listed member of the current cluster, and that member has not been found at any of
// its advertised endpoints since the voter began to lead elsewhere. The voter may be one of those endpoints, or another name for the
// member. If the member is still there, an operator has moved the name to another cluster on purpose. The caller holds the lock.
func (p *pool) hasLostMember(h *history, voter *member) bool {
	advertised := slices.DeleteFunc(slices.Clone(p.members), func(m *member) bool { return !m.advertised || !m.is(voter) })
	isStillThere := func(m *member) bool { return m.refusal == nil && m.passedWithin(time.Since(voter.dissent.since), h) }
	return len(advertised) > 0 && !slices.ContainsFunc(advertised, isStillThere)
}

// follow begins the history after h, with the cluster that the voters lead to. The caller holds the lock.
func (p *pool) follow(h *history, voters []*member) {
	clusterID := voters[0].dissent.err.clusterID
	p.history.Store(newHistory(h.number+1, clusterID))
	for _, m := range p.members {
		m.reset()
		if m.dissent != nil && m.dissent.err.clusterID == clusterID {
			m.dissent = nil
		}
		if !slices.Contains(voters, m) {
			// Make the pool prefer the voters. The new history knows no writes yet, so a server of the old cluster with the same id would
			// pass the check.
			p.fail(m)
		}
	}
	p.reviewMembers()
}

// reviewMembers triggers a read of the member list and a check of all members, and wakes all watches. The caller holds the lock.
func (p *pool) reviewMembers() {
	signal(p.resync)
	signal(p.recheck)
	p.wake()
}
