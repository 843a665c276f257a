package flawed

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// cluster is a cluster that a manager follows.
type cluster struct {
	manager       *manager
	traits        traits
	target        harness.Target
	members       []*member
	ownsClients   bool // false if it borrows the clients of another cluster; see sharesClient
	state         *state
	cancel        context.CancelFunc
	cancelClients context.CancelFunc // ends the context of the clients
	running       sync.WaitGroup

	mu       sync.Mutex // guards the fields below and the members' failure history
	sequence int        // the number of failures so far
	first    *member    // the member that served the first watch; nil until then
}

// open starts following a cluster. Until the first read is complete, the cluster's view is the argument before. The caller holds m.mu.
func (m *manager) open(t harness.Target, own traits, before harness.View) (*cluster, error) {
	c := &cluster{manager: m, traits: own, target: t}
	push := m.push
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.state = newState(c.traits, m.setup.Workload, func(v harness.View) {
		if push != nil && ctx.Err() == nil {
			push(t.Cluster, v)
		}
	})
	c.state.before, c.state.view = before, before
	if err := c.connect(); err != nil {
		cancel()
		return nil, err
	}
	for _, prefix := range c.traits.watchedPrefixes(m.setup.Workload) {
		f := &follower{cluster: c, traits: c.traits, prefix: prefix, state: c.state}
		c.running.Go(func() { f.follow(ctx) })
	}
	if c.traits.background != nil {
		c.running.Go(func() {
			if client, err := c.members[0].etcdClient(ctx); err == nil {
				c.traits.background(ctx, c, client)
			}
		})
	}
	if c.traits.register > 0 && !c.traits.neverRegisters {
		r := &registrar{cluster: c}
		c.running.Go(func() { r.run(ctx) })
	}
	return c, nil
}

// connect makes the members and, unless they must log in first, their clients.
func (c *cluster) connect() error {
	if c.traits.sharesClient && len(c.manager.clusters) > 0 {
		for _, other := range c.manager.clusters {
			c.members = other.members
		}
		return nil
	}
	c.ownsClients = true
	config := c.target.Config()
	config.Context, c.cancelClients = context.WithCancel(context.Background())
	if c.traits.client != nil {
		c.traits.client(&config)
	}
	config.PermitWithoutStream = c.traits.pingsIdle
	groups := [][]string{config.Endpoints}
	if c.traits.eachMember {
		groups = nil
		for _, endpoint := range config.Endpoints {
			groups = append(groups, []string{endpoint})
		}
	}
	shared := &token{fetchLock: newChanMutex()}
	for _, endpoints := range groups {
		config.Endpoints = endpoints
		m, err := newMember(config, c.traits, shared)
		if err != nil {
			return errors.Join(err, c.disconnect())
		}
		c.members = append(c.members, m)
	}
	return nil
}

// disconnect closes the clients at the same time.
func (c *cluster) disconnect() error {
	if !c.ownsClients {
		return nil
	}
	errs := make([]error, len(c.members))
	var closing sync.WaitGroup
	for i, m := range c.members {
		closing.Go(func() {
			errs[i] = m.close()
		})
		if c.traits.closesOneByOne {
			closing.Wait()
		}
	}
	closing.Wait()
	c.cancelClients()
	return errors.Join(errs...)
}

// close stops following the cluster and closes its clients. It blocks until everything has ended.
func (c *cluster) close() error {
	c.cancel()
	c.running.Wait()
	return c.disconnect()
}

// pick returns the member to try next, or nil if none is left. It prefers the unquarantined member that failed longest ago. If all are
// quarantined, it picks the one whose quarantine ends first.
func (c *cluster) pick(last *member) *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.traits.pinned && c.first != nil {
		return c.first
	}
	if c.traits.staysOnReadyMember && last != nil && last.ready() {
		return last
	}
	var found *member
	now := time.Now()
	for _, m := range c.members {
		if found == nil || m.betterThan(found, now) {
			found = m
		}
	}
	if c.traits.bansMembers && found.until.After(now) {
		return nil
	}
	return found
}

// firstServing returns the first member that served a watch, or nil. If no member has yet, it records m as the first.
func (c *cluster) firstServing(m *member) *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.first == nil {
		c.first = m
	}
	return c.first
}

func (m *member) betterThan(o *member, now time.Time) bool {
	quarantined, other := m.until.After(now), o.until.After(now)
	switch {
	case quarantined != other:
		return other
	case quarantined:
		return m.until.Before(o.until)
	}
	return m.failed < o.failed
}

// recordFailure records that a read or watch through a member has failed, so that pick prefers other members. It quarantines a member whose
// watch was stale or silent.
func (c *cluster) recordFailure(m *member, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sequence++
	m.failed = c.sequence
	if errors.Is(err, context.DeadlineExceeded) && m.config.Username != "" && m.token == nil {
		m.logOut()
	}
	var idle *idleTimeoutError
	if errors.Is(err, errStale) || errors.As(err, &idle) {
		m.until = time.Now().Add(c.traits.quarantine)
		if c.traits.bansMembers {
			m.until = time.Unix(math.MaxInt32, 0)
		}
	}
}

// others returns all members except the given one.
func (c *cluster) others(except *member) []*member {
	var list []*member
	for _, m := range c.members {
		if m != except {
			list = append(list, m)
		}
	}
	return list
}

// withSharedLock calls f, holding the lock shared by all clusters if locked is set.
func (c *cluster) withSharedLock(ctx context.Context, locked bool, f func()) {
	if locked {
		c.manager.lock.hold(ctx, f)
		return
	}
	f()
}

// awaitRead blocks until the whole cluster has been read, for at most three request timeouts.
func (c *cluster) awaitRead(ctx context.Context) {
	ctx, cancel := withTimeout(ctx, 3*c.traits.request)
	defer cancel()
	select {
	case <-c.state.ready:
	case <-ctx.Done():
	}
}
