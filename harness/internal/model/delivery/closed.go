package delivery

import (
	"slices"
	"time"
)

// ClosedCalls are the calls that one line of code has made on a closed client.
type ClosedCalls struct {
	// Site is that line, or empty if the caller is a goroutine of clientv3.
	Site string
	// Closed is when the client was closed, and Last when it was last called.
	Closed, Last time.Duration
	// LongestPause is the longest time until a call, from the one before it or from Closed.
	LongestPause time.Duration
}

// RecordClosedCall records a call on a client that was closed at an instant.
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
