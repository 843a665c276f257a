package guard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// errDropped means that a member is no longer in the member list.
var errDropped = errors.New("endpoint left the member list")

// member is an endpoint of the pool. Its endpoint and whether it is configured never change; pool.mu guards the rest.
type member struct {
	endpoint   string
	configured bool
	// id is etcd's member id, as learned from responses and member lists; zero until then. If two endpoints lead to the
	// same member, a probe through one of them says nothing new about a watch on the other.
	id uint64
	// expected is the identity that the server at a discovered endpoint must have; see identity.go.
	expected identity
	// client is nil until it is needed. dialErr is why the last attempt to create it failed; the next attempt waits until retryAt.
	client  *memberClient
	dialErr error
	retryAt time.Time
	// spare marks a redialed endpoint that has not led to a different member yet. Only probes use it.
	spare bool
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

// pool knows the endpoints of a cluster, configured and discovered, and which of them to prefer. Quarantine and failures
// only make the pool prefer other members: if there is no better member, it returns a bad one.
type pool struct {
	cfg Config
	// tasks are the goroutines that create and close clients.
	tasks tasks
	// resync is signaled when a different server answers for a listed member.
	resync chan struct{}
	// newestWrite returns the newest known write.
	newestWrite func() knownWrite

	// mu guards the fields below, and the mutable fields of each member.
	mu       sync.Mutex
	members  []*member
	sequence uint64
	closed   bool
	// redialAfter is the earliest time to redial a configured endpoint.
	redialAfter time.Time
	// history is the number of the newest history that has been found; see Snapshot.History.
	history int
	// clusterID is etcd's cluster id in that history; zero until a server has answered.
	clusterID uint64
	// dissenters are the members whose servers were refused in that history.
	dissenters map[*member]vote
	// slack extends the grace after a probe, and lateAt is when a watch last needed it; see slack.go.
	slack  time.Duration
	lateAt time.Time
	// changed is closed when a member goes into quarantine, or history increases.
	changed chan struct{}
}

// newPool creates a pool with the configured endpoints.
func newPool(cfg Config) *pool {
	p := &pool{
		cfg: cfg, newestWrite: func() knownWrite { return knownWrite{} }, resync: make(chan struct{}, 1), changed: make(chan struct{}),
		dissenters: make(map[*member]vote),
	}
	for _, endpoint := range cfg.Endpoints {
		p.members = append(p.members, &member{endpoint: endpoint, configured: true})
	}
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
		eligible := !tried[m] && !m.spare && (taken == nil || !m.is(taken))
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

// witness returns the member through which to probe the watches on the given members. It rotates through the other members. Quarantined
// members are used only if all the rest failed last time. Members that failed last time are the last resort, also in rotation.
//
// A single watched member is its own witness if there are no others. It joins the rotation if all others are lost, or if a probe is
// overdue, meaning that the watch will soon be unproven. Two watched members are each other's witnesses. A linearizable read is correct
// through any member; a hung member just does not answer it. A learner cannot be a witness.
func (p *pool) witness(overdue bool, watched ...*member) *member {
	p.mu.Lock()
	defer p.mu.Unlock()
	isWatched := func(m *member) bool { return slices.ContainsFunc(watched, m.is) }
	alone := overdue || !slices.ContainsFunc(p.members, func(m *member) bool {
		return !isWatched(m) && !m.learner && m.failures < lostAfter
	})
	// Lower classes go first. Within a class, the least recently probed member goes first.
	class := func(m *member) (n int) {
		switch {
		case m.failedAt > 0 || (isWatched(m) && len(watched) == 1):
			// Ignore quarantine here. Otherwise a member that never answers would always be chosen over a quarantined member.
			return 4
		case isWatched(m):
			n = 2
		}
		if m.quarantinedUntil.After(time.Now()) {
			n++ // not last, unlike in pick: a watch on it was stale, but a read through it may well be answered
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
	if overdue && m.configured && isWatched(m) {
		m = p.redial(m)
	}
	p.sequence++
	m.probedAt = p.sequence
	return m
}

// redial returns a spare copy of a configured member, with a separate connection. Behind a load balancer, that connection may reach a
// different server than the watch does. Until it does, the endpoint is redialed at intervals. The caller holds the lock.
func (p *pool) redial(m *member) *member {
	now := time.Now()
	if now.Before(p.redialAfter) {
		return m
	}
	p.redialAfter = now.Add(p.cfg.Options.maxSilence() / 2)
	again := &member{endpoint: m.endpoint, configured: true, spare: true}
	p.members = append(slices.DeleteFunc(slices.Clone(p.members), func(other *member) bool {
		if other.spare {
			p.disconnect(other)
		}
		return other.spare
	}), again)
	return again
}

// dial returns the member's client. The first call creates it, which may fetch a token from the member. If ctx ends, the call returns and
// creation continues in the background. After a failure, calls return the same error for a second. That matches gRPC's reconnect backoff,
// which a new client would otherwise bypass.
func (p *pool) dial(ctx context.Context, m *member) (*memberClient, error) {
	p.mu.Lock()
	switch {
	case p.closed:
		p.mu.Unlock()
		return nil, ErrClosed
	case !slices.Contains(p.members, m):
		p.mu.Unlock()
		return nil, errDropped
	}
	if m.client != nil && m.client.spent() {
		p.disconnect(m)
	}
	c := m.client
	if c == nil && time.Now().Before(m.retryAt) {
		defer p.mu.Unlock()
		return nil, m.dialErr
	}
	if c == nil {
		c = newMemberClient(m.expected)
		c.checkCluster = func(id uint64) error { return p.checkCluster(m, id) }
		var createCtx context.Context
		createCtx, c.cancel = context.WithCancel(context.Background())
		m.client = c
		begun := time.Now()
		p.tasks.Go(func() {
			if c.create(createCtx, p.cfg, m.endpoint) != nil {
				p.dropClient(m, c, begun)
			}
		})
	}
	p.mu.Unlock()
	select {
	case <-c.ready:
		return c, c.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// dropClient drops a client that could not be created, so that a later call to dial tries again. begun is when the attempt started.
func (p *pool) dropClient(m *member, c *memberClient, begun time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.client == c {
		m.client, m.dialErr, m.retryAt = nil, c.err, begun.Add(connectParams.Backoff.BaseDelay)
		if errors.As(c.err, new(*identityError)) {
			m.retryAt = begun.Add(p.cfg.Options.SyncInterval) // unless a different member is listed there first
			select {
			case p.resync <- struct{}{}:
			default: // the member list is about to be read
			}
		}
	}
	c.cancel()
	c.connections.closeAll()
}

// markAnswered records that a member answered, and its id from the header.
func (p *pool) markAnswered(m *member, header *pb.ResponseHeader) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.failedAt, m.failures = 0, 0
	if id := header.GetMemberId(); id != 0 {
		m.id = id
	}
	m.spare = m.spare && slices.ContainsFunc(p.members, func(other *member) bool {
		return other != m && other.configured && other.is(m)
	})
}

func (p *pool) markFailed(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sequence++
	m.failedAt = p.sequence
	m.failures++
}

// quarantine puts a member into quarantine under all its endpoints, and wakes every watch on it.
func (p *pool) quarantine(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	until := time.Now().Add(p.cfg.Options.Quarantine)
	for _, other := range p.members {
		if other.is(m) {
			other.quarantinedUntil = until
		}
	}
	p.wake()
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

// status returns the end of a member's quarantine, the number of the newest history, and a channel that is closed when either may have
// changed. A watch compares the end of the quarantine with the value it saw when it attached.
func (p *pool) status(m *member) (quarantinedUntil time.Time, history int, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return m.quarantinedUntil, p.history, p.changed
}

// endpoints returns the endpoints of all members, in the pool's order.
func (p *pool) endpoints() (list []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.members {
		if !slices.Contains(list, m.endpoint) {
			list = append(list, m.endpoint)
		}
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
