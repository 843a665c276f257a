package failover

import (
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// This file limits how often calls move to another connection, spare connections are dialed, and logins are sent. It uses no clock, lock or
// network.

// settleTime returns for how many probe rounds a member must keep answering after calls have moved to it. A stall within that time is
// assumed to be caused by the move. The time allows for a login, and for the replay of a watch to begin.
func settleTime(interval time.Duration) round { return max(10, round(3*time.Second/interval)) }

// watchMoves slows down repeated moves of watches between members. Replaying a watch's events can stall a member, so the watch could stall
// each member in turn. The first two moves of a series need the usual three rounds without an answer, and later ones need 9, 27 and so on.
type watchMoves struct {
	settle round
	// last is the round of the last move. lastStall is the round in which the stall that caused it began.
	last, lastStall round
	// patience is how many rounds the next stall must last before watches move again.
	patience round
}

func (w *watchMoves) continuesSeries(stall round) bool {
	return w.last != 0 && stall <= w.last+w.settle
}

// allows reports whether watches may now leave a member whose stall began in the round stall.
func (w *watchMoves) allows(stall, now round) bool {
	if stall == w.lastStall || !w.continuesSeries(stall) {
		return true
	}
	return now-stall+1 >= w.patience
}

func (w *watchMoves) record(stall, now round) {
	if !w.continuesSeries(stall) {
		w.patience = proof
	} else if stall != w.lastStall {
		w.patience *= 3
	}
	w.last = now
	w.lastStall = stall
}

// readPatience returns how long a read that has already moved the given number of times must stay on its connection. Two moves are enough
// to get past two bad members of five. After that, the read itself is probably what delays the probes.
func readPatience(moves int) time.Duration {
	if moves < 2 {
		return 0
	}
	return time.Minute << (moves - 2)
}

// loginPatience returns how long a new stream waits for its member to apply its login, after a number of attempts. It does not depend on
// the interval, since clientv3 gives the first renewal of a lease only a few seconds.
func loginPatience(attempts int) time.Duration { return 500 * time.Millisecond << min(attempts, 7) }

// loginPause returns how long to wait before a login is repeated.
func loginPause(attempts int) time.Duration { return 100 * time.Millisecond << min(attempts, 5) }

const (
	// stuckAfter is how many rounds all connections must have gone without an answer before a spare connection is dialed. Most elections
	// are shorter.
	stuckAfter round = 2
	// The first spare connection has firstTrial rounds to answer. Each further one has longer, up to lastTrial, so that an outage causes
	// few dials.
	firstTrial round = 2
	lastTrial  round = 30
	// After forgetTrials rounds without a dial, the time to answer starts again at firstTrial.
	forgetTrials round = 60
)

// trials decides when to dial a spare connection, which may reach a healthy member behind a load balancer. The zero value allows a dial at
// once.
type trials struct {
	count         int
	began, length round // the start and length of the last trial
	// promoted is the round in which the last spare connection became a regular connection, or zero.
	promoted round
}

// due reports whether to dial a new spare connection. spare is the current spare connection, which would be replaced, or nil. live are the
// regular connections that are connected or dialing.
func (t *trials) due(now round, live []*health, spare *health) bool {
	for _, h := range live {
		if h.waited(now) < stuckAfter {
			return false
		}
	}

	promising := spare != nil && len(spare.answers) > 0 && len(spare.answers) < proof
	return len(live) > 0 && !promising && now >= t.began+t.length
}

func (t *trials) begin(now round) {
	if t.length == 0 || now >= t.began+forgetTrials {
		t.length = firstTrial
	} else {
		t.length = min(t.length+t.length/4+1, lastTrial)
	}
	t.began = now
	t.promoted = 0
	t.count++
}

// answer records that a regular connection has answered a probe. The backoff is reset only settle rounds after a spare connection became a
// regular one, since the calls that move to it may stall it too.
func (t *trials) answer(now, settle round) {
	if t.promoted != 0 && now >= t.promoted+settle {
		*t = trials{}
	}
}

// idleTime is gRPC's default time after which it closes the connections of an unused client. Each login restarts that time.
const idleTime = 30 * time.Minute

// logins decides when this package makes the client log in again because etcd has refused its token.
type logins struct {
	// running is true during a login that this package started. The other fields also cover the logins that clientv3 starts.
	running bool
	// last is the round in which the last login ended. lastUse is the last round in which the application had a call in progress.
	last, lastUse round
	hasWorked     bool
	wrongPassword bool
	// simpleTokens is true for etcd's default tokens, which a member knows only once it has applied their login.
	simpleTokens bool
	// took is how long the last login took.
	took time.Duration
}

// awaited reports whether a new stream should wait until its member has applied the login. clientv3 gives the first renewal of a lease only
// a few seconds. So a stream of renewals waits only on its first attempt, and not at all if the login itself took longer than the wait may.
func (l *logins) awaited(renews bool, attempts int) bool {
	if renews && (attempts > 0 || l.took > loginPatience(0)) {
		return false
	}
	return l.simpleTokens
}

// due reports whether to log in after etcd has refused the token of a request that was sent in the given round.
func (l *logins) due(sent round, interval time.Duration) bool {
	if l.running || l.wrongPassword {
		return false
	}
	unused := time.Duration(sent-l.lastUse) * interval
	return sent > l.last && unused < idleTime
}

// repeats reports whether to retry a login that failed with err. The client's first login is never retried, since there is no watch to lose
// yet, and clientv3.New must be able to fail.
func (l *logins) repeats(err error) bool { return l.hasWorked && isTransient(err) }

// use records that the application is using the client in this round.
func (l *logins) use(now round) {
	if !l.running {
		l.lastUse = now
	}
}

func (l *logins) record(now round, token string, err error) {
	l.last = now
	switch rpctypes.Error(err) {
	case nil, rpctypes.ErrAuthNotEnabled:
		l.hasWorked = true
		l.wrongPassword = false
		l.simpleTokens = strings.Count(token, ".") == 1 // a simple token has one dot, and a JWT has two
	case rpctypes.ErrAuthFailed:
		l.wrongPassword = true
	}
}

// server records whether the server at the other end of one socket supports progress requests, and when to check that.
type server struct {
	supportsProgress bool
	// checked is set when a check starts, and cleared if the check fails.
	checked        bool
	retryAt, pause round
}

func (s *server) checkDue(now round) bool { return !s.checked && now >= s.retryAt }

func (s *server) endCheck(now round, supportsProgress bool, err error) {
	s.supportsProgress = supportsProgress
	if err != nil {
		s.checked = false
		s.pause = min(2*s.pause+1, longPause)
		s.retryAt = now + s.pause
	}
}
