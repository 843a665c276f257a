package guard

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A disaster recovery often begins with one member, which is no majority of the configured endpoints. So a history that has completed no
// linearizable read for long is given up for the endpoints that work, if they agree. An endpoint that was foreign while the history was
// still read cannot be its restored successor. It is ignored until its cluster id changes, or the client is opened again. For example:
//
//   - Three members are restored as one. It is followed 30 s after the last read of the old cluster, even beside an old member that has no
//     quorum.
//   - One member is restored while the other two still serve, and then they are stopped. It is ignored until a second one joins it.
//
// A restored cluster looks like an unrelated one. If another etcd appears at a configured address while the cluster is down, out of reach
// or refusing the password for 30 s, the client follows it. TLS with a certificate authority for each cluster rules that out.

// abandonAfter is how long a history must have completed no linearizable read before a minority can end it.
const abandonAfter = 30 * time.Second

// dissent records that an endpoint leads to one foreign cluster. Unlike a refusal, it outlasts the connection.
type dissent struct {
	err *foreignError
	// since is when the endpoint first showed this cluster id.
	since time.Time
	// workingSince is since when each round of checks has found its server with a leader; zero if the last one did not.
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

// minority returns the configured endpoints that may end h without a majority, and from when. It returns none if they disagree. The caller
// holds the lock.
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

	// After an outage of the client's network, a foreign server may just be the first to answer. The others get a round of checks.
	wait := p.cfg.Options.BackoffCap + p.cfg.Options.RequestTimeout
	if p.cfg.Options.WithoutProbe || !h.watched() {
		wait = abandonAfter // nothing tried to read the history before the dispute
	}
	first := slices.MinFunc(voters, func(a, b *member) int { return a.dissent.workingSince.Compare(b.dissent.workingSince) })
	from = first.dissent.workingSince.Add(wait)
	if abandoned := readAt.Add(abandonAfter); abandoned.After(from) {
		from = abandoned
	}
	return voters, from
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
