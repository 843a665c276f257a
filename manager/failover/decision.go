package failover

import (
	"cmp"
	"slices"
	"time"
)

// This file decides when to probe, when to leave a connection, and which calls move. It has no clock, lock or network.

// round counts the intervals since a client's first request, from 1. Each round probes all connections at once.
type round int

const (
	// proof is the number of answers in a row with which a connection overtakes another, or is trusted again.
	proof = 3
	// etcd logs or counts each probe that fails. So a server is probed only every longPause once it has refused maxRefusals in a row, and
	// also while it is avoided, still fails, and is not needed.
	maxRefusals       = 5
	longPause   round = 30
	// maxHold is how long a stream waits for its member if a move might end a watch. A member reports no progress while it defragments,
	// so a compaction just before that is newer than its last answer.
	maxHold round = 30
)

// result is the outcome of a probe.
type result struct {
	// answered is true if the member has shown that it is up to date.
	answered bool
	// refused is true if the server does not serve this probe, however healthy it is. A refusal can be an answer too.
	refused bool
	// clusterID and term are zero if they are unknown.
	clusterID, term uint64
	err             error
}

// health is what the probes have shown about one connection.
type health struct {
	// lastProbe is the round in which the last probe began, and probing is true until it has ended.
	lastProbe round
	probing   bool
	// waitingSince is the round of the first probe or dial after the last answer, or zero if there is none.
	waitingSince round
	// answers are the rounds of the last probes that were answered in a row, up to proof.
	answers   []round
	refusals  int
	clusterID uint64
	// term is the raft term of the last answer, or zero.
	term uint64
	// avoided is true from when the connection is overtaken until it has proven itself again. behindSince is waitingSince from the
	// start of that time: the late answers of a member that lags do not reset it.
	avoided     bool
	behindSince round
	// removed is true once its address is no endpoint any more.
	removed bool
}

// due reports whether the connection gets a probe in this round. needed is true if the client is waiting for it to recover.
func (h *health) due(now round, needed bool) bool {
	stillBad := h.avoided && h.waitingSince != 0
	switch {
	case h.probing, h.lastProbe == now:
		return false
	case h.refusals >= maxRefusals, stillBad && !needed:
		return now >= h.lastProbe+longPause
	}
	return true
}

// needAlternative reports whether none of the live connections is both trusted and has answered its last probe.
func needAlternative(live []*health) bool {
	return !slices.ContainsFunc(live, func(h *health) bool { return !h.avoided && h.waitingSince == 0 })
}

func (h *health) beginProbe(now round) {
	h.probing = true
	h.lastProbe = now
	h.wait(now)
}

func (h *health) wait(now round) {
	if h.waitingSince == 0 {
		h.waitingSince = now
	}
}

func (h *health) endProbe(r result) {
	h.probing = false
	if r.refused {
		h.refusals++
	} else {
		h.refusals = 0
	}
	if !r.answered {
		h.answers = nil
		return
	}

	h.waitingSince = 0
	h.term = cmp.Or(r.term, h.term)
	if r.clusterID != 0 {
		h.clusterID = r.clusterID
	}
	h.answers = append(h.answers, h.lastProbe)
	if len(h.answers) >= proof {
		h.answers = h.answers[len(h.answers)-proof:]
		h.avoided = false
	}
}

// refusesToken reports whether the last probe was both answered and refused.
func (h *health) refusesToken() bool { return h.refusals > 0 && len(h.answers) > 0 }

// disconnect forgets the server, since the next one at this address may be another. An avoided connection must still prove itself, and
// so must one that has missed an election.
func (h *health) disconnect() {
	h.waitingSince = 0
	h.answers = nil
	h.refusals = 0
	h.clusterID = 0
}

// avoid records that the connection was overtaken.
func (h *health) avoid() {
	if !h.avoided {
		h.behindSince = h.waitingSince
	}
	h.avoided = true
	h.answers = nil
}

// holdExpired reports whether a stream of the given age must leave an avoided connection, even if that ends a watch.
func (h *health) holdExpired(age, now round) bool { return min(age, now-h.behindSince) >= maxHold }

// waited returns for how many rounds the connection has been without an answer.
func (h *health) waited(now round) round {
	if h.waitingSince == 0 {
		return 0
	}
	return now - h.waitingSince
}

// overtakes reports whether h has answered three probes in a row, all begun while other was waiting for an answer. It compares members, not
// times, so an election, an overloaded cluster and a slow client move nothing.
func (h *health) overtakes(other *health) bool {
	if len(h.answers) < proof || other.waitingSince == 0 {
		return false
	}

	return h.answers[0] >= other.waitingSince && other.mayMoveTo(h)
}

// mayMoveTo reports whether two connections lead to one cluster. If an id is unknown, it trusts the client's current endpoints.
func (h *health) mayMoveTo(other *health) bool {
	if h.clusterID == 0 || other.clusterID == 0 {
		return !h.removed
	}
	return h.clusterID == other.clusterID
}

// missedElection reports whether other has answered in a later term than h. Then h is not the leader, unless it has just won.
func (h *health) missedElection(other *health) bool {
	return other.term > h.term && h.mayMoveTo(other)
}

// probeWarning decides when to warn that no probe has ever worked.
type probeWarning struct {
	firstFailure round
	done         bool
}

// record takes the result of any probe, and reports whether to warn now. That is so once at most.
func (w *probeWarning) record(now round, r result) bool {
	if w.done || r.answered {
		w.done = true
		return false
	}

	w.firstFailure = cmp.Or(w.firstFailure, now)
	w.done = now >= w.firstFailure+proof
	return w.done
}

// These sizes are in bytes, with the framing of gRPC and TLS.
const (
	// minBulk is more than the probes need in a round.
	minBulk = 1000
	// smallMessage is more than the response to a renewal needs, or an error, or the ping with which gRPC's server greets a request.
	smallMessage = 200
	// pingRate is more than gRPC's keepalive needs in a second.
	pingRate = 50
)

// upkeep returns how many bytes of a round may belong to small messages and keepalives. Even a member that hangs sends these, so they must
// not pass for a large response.
func upkeep(messages int64, interval time.Duration) int64 {
	return messages*smallMessage + int64(interval.Seconds()*pingRate)
}

// activity is what a movable call has done in the last round.
type activity struct {
	// bytes is how much its connection has received beyond its upkeep, and gotMessage whether the call has received a whole message.
	bytes      int64
	gotMessage bool
	// renews is true for a stream of lease renewals, and unanswered if one was on its way when the round began.
	renews, unanswered bool
	// backsOff is true for a read that has moved too recently.
	backsOff bool
}

// stays reports whether the call stays even if its connection is left.
func (a activity) stays() bool {
	if a.backsOff {
		return true
	}
	// A leader that is behind in its apply still renews leases for its own clients, but not for those of other members.
	if a.renews {
		return a.gotMessage || !a.unanswered
	}
	// A large response may be arriving. On a slow link it delays the probes behind it, and would do so again after each move. If the bytes
	// belong to other requests, they end once the connection is avoided.
	return a.bytes >= minBulk && !a.gotMessage
}
