package failover

import (
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// This file limits the rate of moves, dials and logins. It has no clock, lock or network.

// settleTime returns for how long a member must answer after a move, so that its next stall is not put down to that move. It allows for a
// login, and for the replay of a watch to begin.
func settleTime(interval time.Duration) round { return max(10, round(3*time.Second/interval)) }

// watchMoves slows down a series of moves. The replay of a watch can stall its member, and would then stall each member in turn. So the
// first two moves need three rounds without an answer, as any other, and the next ones 9, 27 and so on.
type watchMoves struct {
	settle round
	// last is the round of the last move, and lastStall the round in which its stall began.
	last, lastStall round
	// patience is how long the next stall of the series must last.
	patience round
}

func (w *watchMoves) continuesSeries(stall round) bool {
	return w.last != 0 && stall <= w.last+w.settle
}

// allows reports whether watches may leave a stall that began in the given round.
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

// readPatience returns how long a read stays on its connection after a number of moves. Two are enough for two bad members of five. After
// that, the read itself probably delays the probes.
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
	// stuckAfter is how long all connections must have waited before a spare one is dialed. Most elections are shorter.
	stuckAfter round = 2
	// A spare connection has firstTrial to answer. Each further one has longer, up to lastTrial, so that an outage causes few dials.
	firstTrial round = 2
	lastTrial  round = 30
	// After forgetTrials without a dial, the next trial is a first one again.
	forgetTrials round = 60
)

// trials decides when to dial a spare connection. Its zero value allows one at once.
type trials struct {
	count         int
	began, length round // of the last one
	// promoted is the round in which the last one became a regular connection, or zero.
	promoted round
}

// due reports whether to dial a spare connection, in place of the current one if spare is not nil. live are the regular ones that are
// connected or dialing.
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

// answer records that a regular connection has answered. A promotion alone does not end the backoff, since the calls that move to the new
// connection may stall it too.
func (t *trials) answer(now, settle round) {
	if t.promoted != 0 && now >= t.promoted+settle {
		*t = trials{}
	}
}

// idleTime is after how long gRPC closes the connections of an unused client, by default. Each login starts that time again.
const idleTime = 30 * time.Minute

// logins decides when a refused token makes the client log in.
type logins struct {
	// running is true during such a login. The other fields cover the client's own logins too.
	running bool
	// last is the round in which the last one ended, and lastUse the last round in which the client had a call of its own.
	last, lastUse round
	hasWorked     bool
	wrongPassword bool
	// simpleTokens is true for etcd's default tokens, which a member knows only once it has applied their login.
	simpleTokens bool
	// took is how long the last one took.
	took time.Duration
}

// awaited reports whether a new stream waits for its member to apply its login, after a number of attempts. clientv3 gives the first
// renewal of a lease only a few seconds. So renewals wait only once, and not if the login has shown that the wait would be too short.
func (l *logins) awaited(renews bool, attempts int) bool {
	if renews && (attempts > 0 || l.took > loginPatience(0)) {
		return false
	}
	return l.simpleTokens
}

// due reports whether to log in for a request that was sent in the given round.
func (l *logins) due(sent round, interval time.Duration) bool {
	if l.running || l.wrongPassword {
		return false
	}
	unused := time.Duration(sent-l.lastUse) * interval
	return sent > l.last && unused < idleTime
}

// repeats reports whether to repeat a login after its error. The first one has no watch to lose, and clientv3.New must be able to fail.
func (l *logins) repeats(err error) bool { return l.hasWorked && isTransient(err) }

// use records that the client has a call.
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
		l.simpleTokens = strings.Count(token, ".") == 1 // a JWT has two
	case rpctypes.ErrAuthFailed:
		l.wrongPassword = true
	}
}

// server decides when to check whether the peer of one socket supports progress requests.
type server struct {
	supportsProgress bool
	// checked is true from the start of a check, unless that fails.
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
