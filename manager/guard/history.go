package guard

import (
	"fmt"
	"time"
)

// Restoring a cluster from a backup rolls it back: the revisions after the backup are reused for different writes. A watch that resumes at
// a revision from before the restore is silent until the cluster reaches that revision again, and never learns what the restore undid.
//
// A linearizable read reveals the restore, since it cannot otherwise be older than anything seen before it began. But a single member may
// have been restored alone, or an address may lead to another cluster. So a watch switches to the new history only after a majority of
// members have reported it in a row, with no member contradicting them.
//
// A restored or replaced server usually comes with a new connection, and is refused before a watch reads from it; see identity.go. The pool
// counts those servers, so a client without watches follows a majority too.

// vote records that a server of the given cluster was refused.
type vote struct {
	clusterID uint64
	at        time.Time
}

// voteLife is how long a vote counts. The address may have returned to its member since.
const voteLife = 30 * time.Second

// dissent records that m's server does not belong to the current history. It begins a new history if a majority agree with that server,
// and fails otherwise. The caller holds the lock.
func (p *pool) dissent(m *member, clusterID uint64, reason string) error {
	p.dissenters[m] = vote{clusterID: clusterID, at: time.Now()}
	agreed := make(restoreVotes)
	for voter, v := range p.dissenters {
		agreed[voter] = v.clusterID == clusterID && time.Since(v.at) < voteLife
	}

	if !p.hasMajority(agreed, clusterID != p.clusterID) {
		return fmt.Errorf("%w, or another server answers: %s", ErrRevisionWentBack, reason)
	}
	p.nextHistory(clusterID)
	return nil
}

// restoreVotes is the set of members whose last linearizable read showed a history different from the watch's. Watch.mu guards it.
type restoreVotes map[*member]bool

// voteRestored records whether a linearizable read through m showed a different history, and reports whether a majority of members have
// shown one. A read from the same history clears all votes. The caller holds the watch's lock.
func (w *Watch) voteRestored(m *member, other bool) (majority bool) {
	if !other {
		clear(w.votes)
		return false
	}
	w.votes[m] = true
	return w.client.pool.isMajority(w.votes)
}

// isMajority reports whether the set holds a majority of the members, ignoring lost members outside it. It must include a configured
// member, since only the configuration defines which cluster is meant.
func (p *pool) isMajority(votes restoreVotes) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hasMajority(votes, false)
}

// hasMajority is isMajority for a caller that holds the lock. Against another cluster, configured members count even if they are lost:
// otherwise an outage would hand the client to whichever etcd has taken over one address.
func (p *pool) hasMajority(votes restoreVotes, otherCluster bool) bool {
	voters, agreed, hasConfigured := 0, 0, false
	for _, m := range p.members {
		if votes[m] {
			agreed++
			hasConfigured = hasConfigured || m.configured
		}
		switch {
		case votes[m]:
			voters++
		case m.spare:
		case m.failures < lostAfter, otherCluster && m.configured:
			voters++
		}
	}
	return hasConfigured && 2*agreed > voters
}

// currentHistory returns the number of the newest history that the client has found.
func (p *pool) currentHistory() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.history
}

// beginHistory records that a watch in the given history has found a new one.
func (p *pool) beginHistory(after int, clusterID uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.history == after {
		p.nextHistory(clusterID)
	}
}

// nextHistory begins a history, and wakes all watches, since they must read it. The caller holds the lock.
func (p *pool) nextHistory(clusterID uint64) {
	p.history++
	p.clusterID = clusterID
	clear(p.dissenters)
	for _, m := range p.members {
		m.retryAt = time.Time{} // it may have been rejected for not matching the old history
		if m.client != nil {
			m.client.identified.Store(nil) // the connection to a proxy outlasts the cluster behind it
		}
	}
	p.wake()
}

// nextVoter returns the member to probe while a restore is suspected, or nil if there is no candidate. It picks the least recently probed
// member, watched or not, that has not voted and is not lost.
func (p *pool) nextVoter(voted restoreVotes) *member {
	p.mu.Lock()
	defer p.mu.Unlock()
	var found *member
	for _, m := range p.members {
		if !m.learner && !voted[m] && m.failures < lostAfter && (found == nil || m.probedAt < found.probedAt) {
			found = m
		}
	}
	if found != nil {
		p.sequence++
		found.probedAt = p.sequence
	}
	return found
}

// restoredError returns the error for a watch whose cluster was restored from a backup.
func (a *attachment) restoredError() error {
	return &OpError{Where: a.watch.where(a.member, a.begun), Op: "watch", Err: ErrRevisionWentBack}
}
