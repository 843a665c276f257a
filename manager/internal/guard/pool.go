package guard

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// errDropped means that a member is no longer in the member list.
var errDropped = errors.New("endpoint left the member list")

// member is an endpoint of the pool. The fields endpoint, configured and expected never change, and pool.mu guards the rest.
type member struct {
	endpoint   string
	configured bool
	// id is etcd's member id, as learned from responses and member lists; zero until then. If two endpoints lead to the
	// same member, a probe through one of them says nothing new about a watch on the other.
	id uint64
	// expected is the id that the server at a discovered endpoint must have.
	expected serverID
	// client is nil until it is first needed. dialedAt is when dial created it.
	client   *memberClient
	dialedAt time.Time
	// checkedAt is when the identity of the endpoint's server was last checked. refusal is why the server failed that check, or nil; see
	// vote.go.
	checkedAt time.Time
	refusal   error
	// dissent is nil unless the last server that answered belonged to a different or restored cluster; see minority.go.
	dissent *dissent
	// unreadable is true if the last linearizable read that checkMember sent through this member failed.
	unreadable bool
	// advertised is true if the last member list has this endpoint.
	advertised bool
	// learner is set from the member list. A learner refuses watches and linearizable reads until it is promoted.
	learner bool
	// failedAt and probedAt are pool sequence numbers rather than times, since in virtual time many events happen at the same instant.
	// failedAt is zero if the member has answered since its last failure.
	failedAt, probedAt uint64
	// failures counts the failures since the member last answered.
	failures int
	// quarantinedUntil is zero or in the past if the member is not in quarantine.
	quarantinedUntil time.Time
}

// is reports whether two endpoints are known to lead to the same member.
func (m *member) is(other *member) bool { return m == other || (m.id != 0 && m.id == other.id) }

// unreachable reports whether the member has failed, and gRPC is still dialing it.
func (m *member) unreachable() bool {
	return m.failures > 0 && m.client != nil && !m.client.connections.connected()
}

// usable reports whether a request to the member is likely to be served.
func (m *member) usable() bool { return !m.learner && m.failures < lostAfter && !m.unreachable() }

// works reports whether an ordinary client can rely on the member. Unlike usable, it does not wait for several failures.
func (m *member) works() bool {
	return m.refusal == nil && !m.learner && !m.unreadable && !m.unreachable()
}

// reset forgets a member's failures, quarantine and refusal. It is called when the endpoint may lead to a new server.
func (m *member) reset() {
	m.failedAt, m.failures = 0, 0
	m.quarantinedUntil = time.Time{}
	m.refusal = nil
	m.unreadable = false
}

// pool knows the endpoints of a cluster, configured and discovered, and which of them to prefer. Quarantine and failures
// only make the pool prefer other members: if there is no better member, it returns a bad one.
type pool struct {
	cfg Config
	// configured are the members from cfg.Endpoints. They are also the first elements of members.
	configured []*member
	// tasks are the goroutines that close clients.
	tasks sync.WaitGroup
	// history identifies the cluster that the client currently follows. It changes only under mu.
	history atomic.Pointer[history]
	// logins counts the successful logins.
	logins atomic.Int64
	// A signal on resync triggers a read of the member list, on recheck a check of the members, and on stuck a new connection to an
	// endpoint.
	resync, recheck, stuck chan struct{}

	// mu guards the fields below, and the mutable fields of each member.
	mu       sync.Mutex
	members  []*member
	sequence uint64
	closed   bool
	// changed is closed when a member is refused or redialed, or the history changes.
	changed chan struct{}
	// reconnected is closed when a member that could not be reached has a connection again.
	reconnected chan struct{}
}

// newPool creates a pool with the configured endpoints.
func newPool(cfg Config, h *history) *pool {
	p := &pool{
		cfg: cfg, changed: make(chan struct{}), reconnected: make(chan struct{}),
		resync: make(chan struct{}, 1), recheck: make(chan struct{}, 1), stuck: make(chan struct{}),
	}
	p.history.Store(h)
	for _, endpoint := range cfg.Endpoints {
		p.configured = append(p.configured, &member{endpoint: endpoint, configured: true})
	}
	p.members = slices.Clone(p.configured)
	return p
}

// pick returns the member to try next, or nil if none is left. It skips tried members and every endpoint of taken, which may be nil.
// Members outside quarantine come first, least recently failed first. Quarantined members follow in order of release, and learners come
// last.
func (p *pool) pick(tried map[*member]bool, taken *member) (found *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, m := range p.members {
		eligible := !tried[m] && (taken == nil || !m.is(taken))
		if eligible && (found == nil || m.betterThan(found, now)) {
			found = m
		}
	}
	return found
}

func (m *member) betterThan(other *member, now time.Time) bool {
	if m.learner != other.learner {
		return other.learner
	}
	quarantine := func(m *member) time.Duration { return max(0, m.quarantinedUntil.Sub(now)) }
	return cmp.Or(cmp.Compare(quarantine(m), quarantine(other)), cmp.Compare(m.failedAt, other.failedAt)) < 0
}

// same reports whether two endpoints are known to lead to the same member.
func (p *pool) same(a, b *member) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return a.is(b)
}

// lostAfter is the number of consecutive failures after which a member counts as lost, and is a witness only as a last resort. An election
// or a restart causes fewer failures; a dead address causes more.
const lostAfter = 5

// witness returns the member that serves the next probe, which is the linearizable read that checks the watches on the given members. It
// rotates through the other members. Quarantined members are used only if all the rest failed last time. Members that failed last time are
// the last resort, also in rotation.
//
// A single watched member is its own witness if there are no others. It joins the rotation if all others are lost, or if a probe is
// overdue, meaning that the watch will soon be unproven. Two watched members are each other's witnesses. A linearizable read is correct
// through any member; a hung member just does not answer it. A learner cannot be a witness.
func (p *pool) witness(overdue bool, watched ...*member) *member {
	p.mu.Lock()
	defer p.mu.Unlock()
	isWatched := func(m *member) bool { return slices.ContainsFunc(watched, m.is) }
	alone := overdue || !slices.ContainsFunc(p.members, func(m *member) bool { return !isWatched(m) && m.usable() })
	// Lower classes go first. Within a class, the least recently probed member goes first.
	class := func(m *member) (n int) {
		switch {
		case m.unreachable():
			return 5
		case m.failedAt > 0 || (isWatched(m) && len(watched) == 1):
			// Ignore quarantine here. Otherwise a member that never answers would always be chosen over a quarantined member.
			return 4
		case isWatched(m):
			n = 2
		}
		if m.quarantinedUntil.After(time.Now()) {
			// Unlike in pick, a quarantined member does not come last. A watch on it was stale, but it may still answer a read.
			n++
		}
		return n
	}
	var m *member
	for _, other := range p.members {
		eligible := !other.learner && (!isWatched(other) || alone || len(watched) > 1)
		if eligible && (m == nil || cmp.Or(class(other)-class(m), cmp.Compare(other.probedAt, m.probedAt)) < 0) {
			m = other
		}
	}
	if m == nil {
		m = watched[0]
	}
	p.sequence++
	m.probedAt = p.sequence
	return m
}

// dial returns the member's client, whose server may be unchecked. It does not block.
func (p *pool) dial(m *member) (*memberClient, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return nil, ErrClosed
	case !slices.Contains(p.members, m):
		return nil, errDropped
	case m.client == nil, m.client.broken():
		p.disconnect(m)
		m.client = newMemberClient(p, m)
		m.dialedAt = time.Now()
	}
	return m.client, nil
}

// markAnswered records that a member answered, and its id from the header.
func (p *pool) markAnswered(m *member, header *pb.ResponseHeader) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.failedAt, m.failures = 0, 0
	if id := header.GetMemberId(); id != 0 {
		m.id = id
	}
}

func (p *pool) markFailed(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fail(m)
}

// fail is markFailed for a caller that holds the lock.
func (p *pool) fail(m *member) {
	p.sequence++
	m.failedAt = p.sequence
	m.failures++
}

// quarantine puts a member into quarantine under all its endpoints.
func (p *pool) quarantine(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	until := time.Now().Add(p.cfg.Options.Quarantine)
	for _, other := range p.members {
		if other.is(m) {
			other.quarantinedUntil = until
		}
	}
}

// hasGoodMember reports whether a watch can go to a member that is usable and not in quarantine.
func (p *pool) hasGoodMember() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.members, func(m *member) bool { return m.usable() && !m.quarantinedUntil.After(time.Now()) })
}

// wake wakes all watches. The caller holds the lock.
func (p *pool) wake() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// quarantined counts the endpoints in quarantine.
func (p *pool) quarantined() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, m := range p.members {
		if m.quarantinedUntil.After(now) {
			n++
		}
	}
	return n
}

// changes returns a channel that is closed when the history or the status of a member may have changed.
func (p *pool) changes() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// reconnections returns a channel that is closed when a member that could not be reached has a connection again.
func (p *pool) reconnections() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reconnected
}

func (p *pool) markReconnected() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.reconnected)
	p.reconnected = make(chan struct{})
}

// refusal returns why a member is refused, or nil.
func (p *pool) refusal(m *member) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return m.refusal
}

// endpoints returns the endpoints of all members, in the pool's order.
func (p *pool) endpoints() (list []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.members {
		list = append(list, m.endpoint)
	}
	return list
}

// disconnect closes the member's client in the background. The caller holds the lock.
func (p *pool) disconnect(m *member) {
	if m.client != nil {
		p.tasks.Go(m.client.close)
		m.client = nil
	}
}

// close closes all connections concurrently and blocks until their goroutines have ended, for at most CloseGrace.
func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	for _, m := range p.members {
		p.disconnect(m)
	}
	p.mu.Unlock()
	p.tasks.Wait()
}
