package failover

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
)

// departure is what has happened to an overtaken connection since its last line in the log.
type departure struct {
	wasInUse bool
	waited   round
	moved    int
}

// overtakenBy returns the connections that better has overtaken. The caller holds the lock.
func (m *monitor) overtakenBy(better *conn) []*conn {
	return slices.DeleteFunc(m.pool.connsInUse(), func(c *conn) bool { return !better.health.overtakes(&c.health) })
}

// leaveOvertaken leaves each connection that better has overtaken. The caller holds the lock.
func (m *monitor) leaveOvertaken(better *conn) {
	var streams []*watchStream
	for _, c := range m.overtakenBy(better) {
		wasAvoided := c.health.avoided
		c.health.avoid()
		if !wasAvoided {
			c.departure.wasInUse = c.isReady()
			m.pool.publish() // first, so that the calls do not come back
		}
		c.departure.waited = c.health.waited(m.now)

		for call := range c.calls {
			if call.watches == nil && call.wouldMove() {
				c.move(call)
			}
		}
		for _, call := range m.leavingWatches(c) {
			streams = append(streams, call.watches)
		}
	}

	if len(streams) == 0 {
		m.logDepartures(better)
	} else if !better.readingHistory {
		better.readingHistory = true
		go m.moveWatches(streams, better, m.now)
	}
}

// leavingWatches returns the watch streams of an overtaken connection that only a compaction can keep there.
func (m *monitor) leavingWatches(c *conn) []*call {
	if !c.health.avoided || !m.watchMoves.allows(c.health.behindSince, m.now) {
		return nil
	}
	return slices.DeleteFunc(c.watchCalls(), func(call *call) bool { return !call.wouldMove() })
}

// moveWatches reads what better has compacted, and moves the streams that survive it or have waited long enough.
func (m *monitor) moveWatches(streams []*watchStream, better *conn, began round) {
	destination, err := m.readHistory(streams, better)
	if needsLogin(err) {
		m.renewToken(began)
		destination, _ = m.readHistory(streams, better) // without it, the streams wait for the next round
	}

	m.pool.mu.Lock()
	defer m.unlockAndLog()
	better.readingHistory = false

	for _, c := range m.overtakenBy(better) { // some may have recovered meanwhile
		for _, call := range m.leavingWatches(c) {
			survives := call.watches.prepareMove(destination)
			if survives || c.health.holdExpired(call.age, m.now) {
				c.move(call)
				m.watchMoves.record(c.health.behindSince, m.now)
			}
		}
	}
	m.logDepartures(better)
}

// readHistory returns the history for the oldest watch of all streams, which serves for the others too.
func (m *monitor) readHistory(streams []*watchStream, better *conn) (history, error) {
	var oldest watch
	var owner *watchStream
	for _, s := range streams {
		w, ok := s.oldest()
		if !ok {
			continue
		}
		if owner == nil || w.next < oldest.next {
			oldest = w
			owner = s
		}
	}
	if owner == nil {
		return unknownHistory, nil
	}

	ctx, cancel := context.WithTimeout(owner.ctx, m.timeout()) // its metadata may have credentials
	defer cancel()
	return historyFor(ctx, better.sub, oldest)
}

func (m *monitor) logDepartures(better *conn) {
	for _, c := range m.pool.connsInUse() {
		d := c.departure
		if !d.wasInUse && d.moved == 0 {
			continue
		}

		c.departure = departure{waited: d.waited}
		m.log(zap.WarnLevel, "leaving an etcd member that does not answer",
			zap.String("endpoint", c.address.Addr),
			zap.Duration("waited", time.Duration(d.waited)*m.interval),
			zap.String("answering-endpoint", better.address.Addr),
			zap.Int("moved-calls", d.moved),
			zap.Int("waiting-watch-streams", len(c.watchCalls())),
		)
	}
}
