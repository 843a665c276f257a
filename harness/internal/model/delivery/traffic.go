package delivery

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

// Traffic counts what the manager sent to one cluster in one second of the run, with a separate entry for each gRPC method, such as
// LeaseRevoke. Seconds count from 0. A second without traffic has no entry.
type Traffic struct {
	Cluster string
	Second  int
	Method  string
	// Dials counts connection attempts, Watches counts requests to create a watch, and Requests counts all other requests.
	Dials, Watches, Requests int
}

// Sending is a kind of traffic.
type Sending int

// The kinds of traffic.
const (
	Dials Sending = iota
	Watches
	Requests
)

// Of returns the count for one kind of traffic.
func (t Traffic) Of(s Sending) int { return *t.Counter(s) }

// Counter returns the field that counts one kind of traffic.
func (t *Traffic) Counter(s Sending) *int {
	switch s {
	case Dials:
		return &t.Dials
	case Watches:
		return &t.Watches
	}
	return &t.Requests
}

// Routine is how much traffic of one kind a manager sends to a cluster while there is no fault. Requests that ended in an error are not
// part of it.
type Routine struct {
	Cluster string
	Kind    Sending
	// Start is the total that the manager sent while it started, and Rate is the most that it sent in any later second.
	Start, Rate int
}

// RecordFailure counts a request or a watch that has ended in an error.
func (l *Log) RecordFailure(what Sending) {
	second := int(l.now / time.Second)
	if n := len(l.Failures); n == 0 || l.Failures[n-1].Second != second {
		l.Failures = append(l.Failures, Traffic{Second: second})
	}
	*l.Failures[len(l.Failures)-1].Counter(what)++
}

// Connection is one connection of the manager to a member, as the manager's side sees it. Closed is negative while it is open.
type Connection struct {
	Cluster, Member string
	Opened, Closed  time.Duration
	// Waits lists the periods longer than [bound.Bounds.DeadConnection] in which a stream or a request was open but nothing arrived. Since
	// is when the manager began its current wait for data, or negative if it is not waiting.
	Waits []disruption.Span
	Since time.Duration
	// Pings lists the times at which the manager sent a keepalive ping, which is any ping after a second or more of waiting for data.
	Pings []time.Duration
	// TooManyPings are the instants at which the member closed the connection because the client pinged it too often.
	TooManyPings []time.Duration
}

// Broken is a violation of etcd's watch guarantees, such as a missing or reordered event, in the responses that the manager received.
type Broken struct {
	At              time.Duration
	Cluster, Member string
	Key             string
	Opened          time.Duration // when the watch was created
	Problem         string
}
