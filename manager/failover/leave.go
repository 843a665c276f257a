package failover

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
)

// departure collects the details for the next log line about leaving a connection.
type departure struct {
	wasInUse bool
	waited   round
	moved    int
}

// overtakenBy returns the connections that stayed silent while better answered three probes in a row. The caller holds the lock.
func (m *monitor) overtakenBy(better *conn) []*conn {
	return slices.DeleteFunc(m.pool.connsInUse(), func(c *conn) bool { return !better.health.overtakes(&c.health) })
}

// leaveOvertaken avoids each connection that stayed silent while better answered, and moves its calls elsewhere. The caller holds the lock.
func (m *monitor) leaveOvertaken(better *conn) {
	var streams []*watchStream
	for _, c := range m.overtakenBy(better) {
		wasAvoided := c.health.avoided
		c.health.avoid()
		if !wasAvoided {
			c.departure.wasInUse = c.isReady()
			// Update the picker first, so that the moved calls do not return to this connection.
			m.pool.publish()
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

// leavingWatches returns the watch streams that are due to leave an avoided connection. The caller must still check whether their revisions
// have been compacted.
func (m *monitor) leavingWatches(c *conn) []*call {
	if !c.health.avoided || !m.watchMoves.allows(c.health.behindSince, m.now) {
		return nil
	}
	return slices.DeleteFunc(c.watchCalls(), func(call *call) bool { return !call.wouldMove() })
}

// moveWatches reads the compact revision through the connection better. It then moves the streams whose watches can all resume, and the
// streams that have waited for maxHold rounds.
func (m *monitor) moveWatches(streams []*watchStream, better *conn, began round) {
	destination, err := m.readHistory(streams, better)
	if needsLogin(err) {
		m.renewToken(began)
		// If this fails too, the streams wait for the next round.
		destination, _ = m.readHistory(streams, better)
	}

	m.pool.mu.Lock()
	defer m.unlockAndLog()
	better.readingHistory = false

	// List the silent connections again, since some may have recovered during the read.
	for _, c := range m.overtakenBy(better) {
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

// readHistory finds out which revisions the member behind better can still replay. It checks only the watch with the oldest revision, since
// the result also holds for newer watches.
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

	// Use the stream's context, because its metadata may carry credentials.
	ctx, cancel := context.WithTimeout(owner.ctx, m.timeout())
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
