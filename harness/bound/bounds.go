package bound

import (
	"time"
)

// Bounds are the time limits that a manager must meet. Each is derived from the timing alone, as a sum of its intervals.
type Bounds struct{ Timing Timing }

// Calm is the healthy lag: how stale a view may be while nothing is wrong. The event reaches the manager within a heartbeat (etcd's
// heartbeat interval is meant to be about one round trip), and the harness sees it at its next call of View. A manager that polls reads the
// update at its next poll.
func (b Bounds) Calm() time.Duration {
	return b.Timing.Heartbeat + b.Timing.Poll + b.Timing.Observe + b.Timing.Slack
}

// Election is how long a cluster that has a quorum may be without a leader after it lost one: followers notice within one to two election
// timeouts (raft draws from that interval), and a pre-vote and a vote take a heartbeat each. A split vote costs all of this once more.
func (b Bounds) Election() time.Duration {
	return 2*(2*b.Timing.Election+2*b.Timing.Heartbeat) + b.Timing.Slack
}

// Attach is how long a manager takes to watch another member once it has given up on the old one: a dial, a read and the creation of the
// watch. If the first attempt goes to the bad member again, it costs a request timeout. Then the manager pauses for at most the backoff cap
// before it retries, and gRPC pauses before it dials.
func (b Bounds) Attach() time.Duration {
	return b.Timing.RequestTimeout + b.Timing.BackoffCap + b.redialDelay() + b.Timing.Slack
}

// redialDelay is gRPC's longest pause before it redials an unreachable member, in a program that limits the pause.
func (b Bounds) redialDelay() time.Duration { return min(b.Timing.BackoffCap, 3*time.Second) }

// ProbeNotice is how long a freshness probe needs to find a watch stale, counted from the commit of an update that the watch misses. A
// probe in flight may fail, which costs its timeout. The next starts an interval later, through another member, and may take its timeout
// too. Then the watch gets its grace period, plus one each for the request and the response if its member must be asked for progress.
func (b Bounds) ProbeNotice() time.Duration {
	grace := b.Timing.ProbeGrace
	if b.Timing.CompareInterval > 0 {
		grace *= 2
	}
	return 2*b.Timing.ProbeTimeout + b.Timing.ProbeInterval + grace + b.Timing.Slack
}

// idleNotice is how long an idle timeout needs to find a watch silent.
func (b Bounds) idleNotice() time.Duration { return b.Timing.IdleTimeout + b.Timing.Slack }

// pollNotice is how long a manager that polls needs to find out that its member does not answer: the read under way, or the next one, times
// out.
func (b Bounds) pollNotice() time.Duration {
	return b.Timing.Poll + b.Timing.RequestTimeout + b.Timing.Slack
}

// staleNotice is how long a manager needs to notice that a member which answers everything has fallen behind. Progress requests and idle
// timeouts do not help: only a probe, or the linearizable read of a manager that polls, notices it. A manager with neither is allowed
// Timing.Unaided.
func (b Bounds) staleNotice() time.Duration {
	switch {
	case b.Timing.ProbeInterval > 0:
		return b.ProbeNotice()
	case b.Timing.Poll > 0:
		return b.pollNotice()
	}
	return b.Timing.Unaided
}

// silentNotice is how long a manager needs to notice a member that does not answer at all: the shorter of staleNotice and idleNotice, if
// the manager has both.
func (b Bounds) silentNotice() time.Duration {
	notice := b.staleNotice()
	if b.Timing.IdleTimeout == 0 {
		return notice
	}
	if b.Timing.ProbeInterval == 0 && b.Timing.Poll == 0 {
		return b.idleNotice()
	}
	return min(notice, b.idleNotice())
}

// LostLeader is how long the view may be stale after the watched leader died or transferred its leadership: the manager notices the broken
// stream at once.
func (b Bounds) LostLeader() time.Duration {
	return b.Election() + b.Timing.Load + b.Attach() + b.Calm()
}

// LostMember is how long the view may be stale after a watched follower died, or the manager's connections were reset. It also covers
// anything that makes a manager reopen its watches, such as a compaction, new certificates or expired tokens: a handshake or login is part
// of an attempt, and must fit in the request timeout.
func (b Bounds) LostMember() time.Duration {
	return b.Timing.Load + b.Attach() + b.Calm()
}

// SilentCluster is how long the view may be stale after every connection of the manager became half-open, or leads to a member that does
// not answer. No probe can help then, since each request through such a connection times out: the manager must trust its idle timeout, if
// it has one, and try one member after another.
func (b Bounds) SilentCluster(members int) time.Duration {
	notice := b.silentNotice()
	if b.Timing.IdleTimeout > 0 {
		notice = b.idleNotice()
	}
	return b.Timing.Load + notice + b.Start(members)
}

// Tolerable is the minimum detectable delay: the smallest delay of events that a probe is certain to notice. When the probe's grace period
// ends, the update before the last one, which was committed two load intervals before the probe, is still not delivered.
func (b Bounds) Tolerable() time.Duration { return b.Timing.ProbeGrace + 2*b.Timing.Load }

// Bearable is the lag of slow members: how much extra staleness they may cause before a manager has a reason to leave one. Raft tolerates a
// delay of a heartbeat, and a manager that did not would hop from one busy member to the next.
func (b Bounds) Bearable() time.Duration { return 10 * b.Timing.Heartbeat }

// Usual is the baseline lag: how far a view may always be behind the control client. It is 2 s, since a program may batch changes before it
// acts on them. A manager that polls gets time for its next poll and for a retry. The manager's promise, if any, replaces both.
func (b Bounds) Usual() time.Duration {
	if b.Timing.Within > 0 {
		return max(b.Timing.Within, b.Timing.Observe) // even a view without any lag is seen that late
	}
	return 2*time.Second + b.Timing.Poll*3/2
}

// Regain is the recovery time: how long a view may take to be fresh again after a change. The staleness rule calls it T. It covers waiting
// for an update to miss, noticing that the member does not deliver it, and trying each silent member in turn. The manager's promise, if
// any, replaces it.
func (b Bounds) Regain(silent int) time.Duration {
	if b.Timing.Within > 0 {
		return b.Timing.Within
	}
	return b.Timing.Load + b.silentNotice() + b.Timing.CompareInterval + time.Duration(max(1, silent))*b.Attach() + b.Calm()
}

// Failover is how long a view may take to be fresh again after a fault that costs the cluster its leader, but not its quorum.
func (b Bounds) Failover() time.Duration { return b.Election() + b.Regain(1) }

// IdleLate is how long after its idle timeout a manager may report a watch as idle: the last response reaches the manager within a
// heartbeat, and the harness sees the report at its next look.
func (b Bounds) IdleLate() time.Duration {
	return b.Timing.Heartbeat + b.Timing.Observe + b.Timing.Slack
}

// Start is how long a manager may take from its start to a fresh view of a healthy cluster if it can reach only one of the members: it
// tries one after another.
func (b Bounds) Start(members int) time.Duration {
	return time.Duration(members)*b.Attach() + b.Calm()
}

// Discovered is how long a manager that reads the member list takes to learn of a member that joined, while members that it knows answer:
// it may have read the list just before, so the next read is a sync interval later. If that read goes to a member that does not answer, it
// costs a request timeout, as in Attach. Without a sync interval a manager never learns of the member, and this bound is meaningless.
func (b Bounds) Discovered() time.Duration {
	return b.Timing.Sync + b.Timing.RequestTimeout + b.Timing.Slack
}

// Registered is how long a manager's own keys may be missing from a cluster that it can reach: its lease expired, and the next refresh
// writes them again.
func (b Bounds) Registered() time.Duration {
	return b.Timing.Refresh + b.Attach() + b.Calm()
}

// Round is the longest period of the manager's recurring work. Keepalive counts twice: etcd closes a connection that is pinged too often at
// the fourth ping, and most runs last two rounds.
func (b Bounds) Round() time.Duration {
	return max(b.Timing.Sync, b.Timing.Refresh, b.Timing.IdleTimeout, b.Timing.Poll, 2*b.Timing.KeepAlive)
}

// Overtime is how long after a change a run that has failed waits for the manager, to tell late from never.
func (b Bounds) Overtime() time.Duration { return 45 * b.Timing.Election }

// Told is the time to notice a lost lease: how long an owner may take to detect that its lease was revoked. Only the next renewal shows it.
// The owner renews the lease every third of its TTL, as clientv3 does, or as often as it refreshes its keys, and that request may take
// until its timeout.
func (b Bounds) Told() time.Duration {
	return max(b.Timing.LeaseTTL/3, b.Timing.Refresh) + b.Attach() + b.Calm()
}

// Expiry is how long a lease may live without renewal, counted from when its cluster regains a quorum or changes its leader. The election
// takes time, and the new leader lets each lease live for the TTL plus an election timeout. etcd looks for expired leases twice a second.
func (b Bounds) Expiry() time.Duration {
	return b.Election() + b.Timing.LeaseTTL + b.Timing.Election + expiryInterval
}

// Takeover is how long a lock may be without an owner when its owner is lost. The lease of the lost owner lives for its TTL after the last
// renewal. If etcd changes its leader just before that, the lease lives on as Expiry says, and etcd revokes it with a commit. Then the next
// in line, which checks at least once per election timeout, asks a member, and perhaps a second one.
func (b Bounds) Takeover() time.Duration {
	return b.Timing.LeaseTTL + b.Expiry() + b.Timing.Election + b.Attach() + b.Calm()
}

// expiryInterval is how often etcd looks for leases that have expired (package lease, runLoop).
const expiryInterval = 500 * time.Millisecond

// Close is how long a manager's Close may take, even if no member answers: the requests in flight end together, and then one more revokes
// the lease.
func (b Bounds) Close() time.Duration { return 2*b.Timing.RequestTimeout + b.Timing.Slack }

// DeadConnection is how long a client may keep waiting on a connection whose member cannot be heard: until keepalive drops it.
func (b Bounds) DeadConnection() time.Duration { return b.Timing.KeepAlive + b.Timing.Slack }

// CutOff is how long a manager may take to notice that no member answers: as long as for a silent leader, or until keepalive drops its
// connections.
func (b Bounds) CutOff() time.Duration {
	return max(b.Failover(), b.DeadConnection()+b.Calm())
}

// Look is the time limit for a call of View. View must answer from memory, and a twentieth of a heartbeat is too short for a request.
func (b Bounds) Look() time.Duration { return b.Timing.Heartbeat/20 + b.Timing.Slack }
