package wire

import (
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// clientSet knows when each client that has made a call was closed. gRPC reports that only to a goroutine that waits for it, which would
// count as the manager's. So the set looks whenever a connection closes. A client without any is found closed at its next call.
type clientSet struct {
	mu     sync.Mutex
	open   map[*grpc.ClientConn]bool
	closed map[*grpc.ClientConn]time.Duration
}

// closedAt returns when the client of a call was closed, if it was.
func (s *clientSet) closedAt(cc *grpc.ClientConn, now time.Duration) (at time.Duration, isClosed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[*grpc.ClientConn]bool{}
		s.closed = map[*grpc.ClientConn]time.Duration{}
	}
	if _, known := s.closed[cc]; !known {
		s.open[cc] = true
		s.check(cc, now)
	}

	at, isClosed = s.closed[cc]
	return at, isClosed
}

// checkAll finds the clients that have been closed.
func (s *clientSet) checkAll(now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for cc := range s.open {
		s.check(cc, now)
	}
}

func (s *clientSet) check(cc *grpc.ClientConn, now time.Duration) {
	if cc.GetState() == connectivity.Shutdown {
		delete(s.open, cc)
		s.closed[cc] = now
	}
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
