package failover

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/connectivity"
)

// minProbeTimeout is longer than etcd's own limit for a request, so that a merely slow cluster can answer.
const minProbeTimeout = 10 * time.Second

// monitor probes the connections of a pool, and carries out the decisions. The pool's lock guards its fields.
type monitor struct {
	pool     *pool
	client   client
	interval time.Duration

	now       round
	needed    bool // this round needs an alternative
	trials    trials
	lastLogin round
}

func startMonitor(p *pool, c client) *monitor {
	m := &monitor{pool: p, client: c, interval: p.interval}
	go m.run()
	return m
}

// run begins a round after each interval, until the pool is closed.
func (m *monitor) run() {
	ticker := time.NewTicker(m.interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			m.beginRound()
		case <-m.pool.ctx.Done():
			return
		}
	}
}

func (m *monitor) beginRound() {
	p := m.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	m.now++

	p.closeRetired()
	var live []*conn
	for _, c := range p.conns {
		if c.state == connectivity.Connecting {
			c.health.wait(m.now) // a frozen member accepts a connection, but does not complete it
		}
		if c.state == connectivity.Connecting || c.isReady() {
			live = append(live, c)
		}
	}
	m.needed = needAlternative(healthOf(live))
	m.trySpare(live)

	for _, c := range slices.Concat(p.conns, p.retired) {
		c.endRound(m.interval)
		m.startProbe(c)
	}
	if p.spare != nil {
		m.startProbe(p.spare)
	}
}

// trySpare dials a spare connection if one is due, to the address of each live connection in turn.
func (m *monitor) trySpare(live []*conn) {
	p := m.pool
	var spare *health
	if p.spare != nil {
		spare = &p.spare.health
	}
	if !m.trials.due(m.now, healthOf(live), spare) {
		return
	}

	m.trials.begin(m.now)
	p.closeSpare()
	p.spare = p.dial(live[m.trials.count%len(live)].address)
}

func healthOf(conns []*conn) (all []*health) {
	for _, c := range conns {
		all = append(all, &c.health)
	}
	return all
}

// startProbe probes c if that is due. The caller holds the lock.
func (m *monitor) startProbe(c *conn) {
	if !c.isReady() || !c.health.due(m.now, m.needed) {
		return
	}
	c.health.beginProbe(m.now)

	go func() {
		ctx, cancel := context.WithTimeout(m.pool.ctx, max(minProbeTimeout, proof*m.interval))
		defer cancel()
		r := probe(ctx, c.sub)

		moves, login := m.endProbe(c, r)
		for _, fields := range moves {
			m.client.logger().Warn("leaving an etcd member that does not answer", fields...)
		}
		if login {
			renewToken(ctx, m.client.conn)
		}
	}()
}

// endProbe acts on the result of a probe of c. It returns what is left to do without the lock: the moves to log, and whether to log in.
func (m *monitor) endProbe(c *conn, r result) (moves [][]zap.Field, login bool) {
	p := m.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	wasAvoided := c.health.avoided
	c.health.endProbe(r)
	if !r.answered || p.ctx.Err() != nil {
		return nil, false
	}

	if wasAvoided && !c.health.avoided {
		p.publish()
	}
	regular := slices.Contains(p.conns, c)
	if regular {
		p.closeSpare()
	}
	if regular || m.promoteIfBetter(c) {
		moves = m.leaveOvertaken(c)
	}

	if r.refused && m.lastLogin < m.now {
		m.lastLogin = m.now
		login = true
	}
	return moves, login
}

// promoteIfBetter makes c a regular connection if it is the spare one, and has overtaken the one to its address.
func (m *monitor) promoteIfBetter(c *conn) bool {
	p := m.pool
	if c != p.spare {
		return false
	}
	old := find(p.conns, c.address)
	if !c.health.overtakes(&old.health) {
		return false
	}

	p.promoteSpare(old)
	m.trials = trials{}
	return true
}

// leaveOvertaken leaves each connection that better has overtaken, and returns a log entry for each.
func (m *monitor) leaveOvertaken(better *conn) (moves [][]zap.Field) {
	p := m.pool
	for _, c := range slices.Concat(p.conns, p.retired) {
		if !better.health.overtakes(&c.health) {
			continue
		}

		wasAvoided := c.health.avoided
		c.health.avoid()
		if !wasAvoided {
			p.publish() // first, so that the calls do not come back
		}
		moved := c.moveCalls()
		wasInUse := !wasAvoided && c.isReady()
		if wasInUse || moved > 0 {
			moves = append(moves, []zap.Field{
				zap.String("endpoint", c.address.Addr),
				zap.Duration("waited", time.Duration(c.health.waited(m.now))*m.interval),
				zap.String("answering-endpoint", better.address.Addr),
				zap.Int("moved-calls", moved),
			})
		}
	}
	return moves
}
