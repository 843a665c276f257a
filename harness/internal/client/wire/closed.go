package wire

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// clientSet tracks when each gRPC client was closed. Waiting for a client's state change would need a goroutine, which would count as one
// of the manager's. So the set checks all clients whenever a connection closes. A client without a connection is found to be closed at its
// next call.
//
// The set uses slices, because using a map consumes the runtime's random numbers, which would change the order of events in a replay.
type clientSet struct {
	mu           sync.Mutex
	open, closed []client
}

type client struct {
	conn     *grpc.ClientConn
	closedAt time.Duration
}

// closedAt reports whether the client cc is closed, and when that was first noticed. It starts to track cc if cc is new.
func (s *clientSet) closedAt(cc *grpc.ClientConn, now time.Duration) (at time.Duration, isClosed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isIt := func(c client) bool { return c.conn == cc }
	if cc.GetState() != connectivity.Shutdown {
		if !slices.ContainsFunc(s.open, isIt) {
			s.open = append(s.open, client{conn: cc})
		}
		return 0, false
	}

	if i := slices.IndexFunc(s.closed, isIt); i >= 0 {
		return s.closed[i].closedAt, true
	}
	s.open = slices.DeleteFunc(s.open, isIt)
	s.closed = append(s.closed, client{cc, now})
	return now, true
}

// checkAll records now as the closing time of each client that has been closed since the last check.
func (s *clientSet) checkAll(now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(c client) bool {
		isClosed := c.conn.GetState() == connectivity.Shutdown
		if isClosed {
			s.closed = append(s.closed, client{c.conn, now})
		}
		return isClosed
	})
}

// recordIfClosed reports whether a call is made on a closed client, and records the call if so. Such a call never leaves the process, so it
// does not count as traffic.
func (w *Wire) recordIfClosed(from caller, cc *grpc.ClientConn) bool {
	isProxy := from.conn != nil
	if isProxy || cc == nil {
		return false
	}
	closed, isClosed := w.clients.closedAt(cc, w.Recorder.Now())
	if !isClosed {
		return false
	}

	site := goroutine.CallSite()()
	w.log(func(l *delivery.Log) { l.RecordClosedCall(site, closed) })
	if pause := w.burstPause(); pause > 0 {
		<-time.After(pause)
	}
	return true
}
