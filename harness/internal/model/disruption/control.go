package disruption

import "time"

// ControlRead is one observation that the control client made through one member. The control client suffers the same faults as
// the manager, so the manager could have observed the same.
//
// A ControlRead is a linearizable read, an attempt to hold a lease, or a watch event. Answered is when the response or the event arrived,
// and is negative if none came in time. Revision is set only for a watch event.
type ControlRead struct {
	Cluster, Member string
	Sent, Answered  time.Duration
	Revision        int64
	Lease           bool // this was an attempt to grant a lease, renew it, and write a key under it
	// Endpoints is the number of endpoints in the manager's configuration, if this is a read from one of them. Otherwise it is zero.
	Endpoints int
}
