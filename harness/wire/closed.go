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

// clientSet knows when each client that has made a call was closed. gRPC reports that only to a goroutine that waits for it, which would
// count as the manager's. So the set looks whenever a connection closes. A client without any is found closed at its next call.
//
// It has no map: using one draws from the random numbers of the runtime, which also decide the order of a run.
type clientSet struct {
	mu           sync.Mutex
	open, closed []client
}

type client struct {
	conn     *grpc.ClientConn
	closedAt time.Duration
}

// closedAt returns when the client of a call was closed, if it was.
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

// checkAll finds the clients that have been closed.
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

// recordIfClosed records a call if its client is closed, and reports whether it is. Such a call never leaves the process, so it is no
// traffic.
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
