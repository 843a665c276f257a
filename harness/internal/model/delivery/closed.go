package delivery

import (
	"slices"
	"time"
)

// ClosedCalls summarizes the calls that one line of the manager's code has made on an etcd client after closing it.
type ClosedCalls struct {
	// Site is the line of code that made the calls. It is empty if the caller is a goroutine of clientv3.
	Site string
	// Closed is when the client was closed, and Last when it was last called.
	Closed, Last time.Duration
	// LongestPause is the longest gap between two consecutive calls, or between Closed and the first call.
	LongestPause time.Duration
}

// RecordClosedCall records a call from site on an etcd client that was closed at the time closed.
func (l *Log) RecordClosedCall(site string, closed time.Duration) {
	i := slices.IndexFunc(l.ClosedCalls, func(c ClosedCalls) bool { return c.Site == site && c.Closed == closed })
	if i < 0 {
		i = len(l.ClosedCalls)
		l.ClosedCalls = append(l.ClosedCalls, ClosedCalls{Site: site, Closed: closed, Last: closed})
	}

	calls := &l.ClosedCalls[i]
	calls.LongestPause = max(calls.LongestPause, l.now-calls.Last)
	calls.Last = l.now
}
