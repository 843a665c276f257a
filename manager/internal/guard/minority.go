package guard

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A disaster recovery often begins with one member, which is not a majority of the configured endpoints. So if the current cluster has
// completed no linearizable read for a long time, the client switches to the endpoints that work, provided that they all lead to one
// cluster. An endpoint that already led to another cluster while the current one still served reads cannot be its restored successor. Such
// an endpoint is ignored until its cluster id changes, or the client is opened again. For example:
//
//   - Three members are restored as one. It is followed 30 s after the last read of the old cluster, even beside an old member that has no
//     quorum.
//   - One member is restored while the other two still serve, and then they are stopped. It is ignored until a second one joins it.
//
// A restored cluster looks like an unrelated one. If another etcd appears at a configured address while the cluster is down, out of reach
// or refusing the password for 30 s, the client follows it. TLS with a certificate authority for each cluster rules that out.

// abandonAfter is how long the current cluster must have completed no linearizable read before a minority of the endpoints can switch the
// client to another cluster.
const abandonAfter = 30 * time.Second

// dissent records that an endpoint leads to a different or restored cluster. Unlike member.refusal, it is kept when the member is reset for
// a new connection.
type dissent struct {
	err *foreignError
	// since is when the endpoint first showed this cluster id.
	since time.Time
	// workingSince is the time since which every check has found that the server has a leader. It is zero if the last check did not.
	workingSince time.Time
}

// recordDissent records why a member was refused. The caller holds the pool's lock.
func (m *member) recordDissent(refusal error) {
	var foreign *foreignError
	if !errors.As(refusal, &foreign) {
		return
	}

	if m.dissent == nil || m.dissent.err.clusterID != foreign.clusterID {
		m.dissent = &dissent{since: time.Now()}
	}
	m.dissent.err = foreign
}

// recordWorking records whether a member leads to a foreign server that has a leader.
func (p *pool) recordWorking(m *member, works bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case m.dissent == nil:
	case !works:
		m.dissent.workingSince = time.Time{}
	case m.dissent.workingSince.IsZero():
		m.dissent.workingSince = time.Now()
	}
}

// minority returns the configured endpoints that may switch the client away from h without a majority, and the time from which they may. It
// returns none if they lead to different clusters. The caller holds the lock.
func (p *pool) minority(h *history) (voters []*member, from time.Time) {
	readAt := h.lastRead()
	for _, m := range p.configured {
		d := m.dissent
		if d == nil || d.workingSince.IsZero() || readAt.After(d.since) {
			continue
		}
		if len(voters) > 0 && voters[0].dissent.err.clusterID != d.err.clusterID {
			return nil, time.Time{}
		}
		voters = append(voters, m)
	}
	if len(voters) == 0 {
		return nil, time.Time{}
	}

	first := slices.MinFunc(voters, func(a, b *member) int { return a.dissent.workingSince.Compare(b.dissent.workingSince) })
	return voters, p.abandonAt(h, first.dissent.workingSince)
}

// abandonAt returns when the client may give up on the cluster of h, for another cluster that has worked since the given time.
func (p *pool) abandonAt(h *history, workingSince time.Time) time.Time {
	// After an outage of the client's network, a server of another cluster may just be the first to answer. So wait for one more round of
	// checks.
	wait := p.cfg.Options.BackoffCap + p.cfg.Options.RequestTimeout
	if p.cfg.Options.WithoutProbe || !h.watched() {
		// Without probes or watches, nothing was reading the current cluster, so the lack of recent reads proves nothing. Wait for the full
		// time.
		wait = abandonAfter
	}
	return slices.MaxFunc([]time.Time{workingSince.Add(wait), h.lastRead().Add(abandonAfter)}, time.Time.Compare)
}

// withRefusal adds to a watch's error that a configured endpoint leads to another cluster, if one does. The errors of the members that are
// down would hide that otherwise.
func (p *pool) withRefusal(err error) error {
	if err == nil || errors.Is(err, ErrRevisionWentBack) {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.configured {
		if m.dissent != nil {
			return fmt.Errorf("%w; endpoint %q is refused: %w", err, m.endpoint, m.dissent.err)
		}
	}
	return err
}
