package record

import (
	"time"
)

// Ownership is a period in which a manager claimed to hold a lock. From and To are the first and the last time at which the harness saw
// the claim. To is negative while the claim lasts.
type Ownership struct {
	Cluster string
	Lock    Subject
	// Key is the manager's key that makes it the owner, and Lease is that key's lease.
	Key   string
	Lease int64
	From  time.Duration
	To    time.Duration
	// Until is when the claim expires unless the manager gets another response from the cluster. It is negative if the claim has no expiry.
	Until time.Duration
	// LaterKeys are the keys under other leases that took the place of Key, one after another, while the claim lasted. The From of each is
	// when it took that place. For example, a leader may lose its key, and win again before the harness has seen it step down.
	LaterKeys []Holding `json:",omitempty"`
	// Granted means that the manager did not report this claim itself. The manager is a replica of a Kubernetes controller, and the API
	// server's log shows that it holds a Lease object.
	Granted bool
}

// OwnedUntil returns the end of a claim: the last time at which the harness saw it, or its expiry if that is earlier.
func (r *Record) OwnedUntil(o Ownership) time.Duration {
	to := r.Ended(o.To)
	// Closing a manager ends the claims that it reported. A Lease object, however, stays valid after its holder is gone.
	if o.To < 0 && r.ManagerClose >= 0 && !o.Granted {
		to = min(to, r.ManagerClose)
	}
	if o.Until >= 0 {
		to = max(o.From, min(to, o.Until))
	}
	return to
}

// Holding is a period in which the key of a lock's holder or waiter existed, according to the most up-to-date member of the cluster. To is
// negative while the key exists.
type Holding struct {
	Cluster string
	Key     string
	Lease   int64
	From    time.Duration
	To      time.Duration
	// Created is the revision at which the key was created. Gone is a revision at which the key no longer existed, and Member is the member
	// from which the harness read that.
	Created, Gone int64
	Member        string
}

// Lease is a lease that a cluster granted to a manager. At is when the manager got the response. A lease whose response never reached the
// manager is not recorded.
type Lease struct {
	Cluster string
	ID      int64
	Manager int
	At      time.Duration
	// Renewed is when the manager last received the response to a renewal. Before the first renewal, it equals At.
	Renewed time.Duration
	// Unanswered is when the manager first sent a renewal that is still without a response; zero if there is none.
	Unanswered time.Duration `json:",omitempty"`
	// Returned means that the manager has sent a request to revoke the lease. If that request fails, the lease stays until it expires.
	Returned bool
}

// MayHaveExpired reports whether a lease with the given TTL was old enough to expire at the time at. It allows some slack, because the
// response to the last renewal may have been delayed.
func (r *Run) MayHaveExpired(l Lease, ttl, at time.Duration) bool {
	return at >= l.Renewed+ttl-min(r.Timing.RequestTimeout, ttl/2)
}

// Taken records that a fault may have deleted a manager's key, either directly or by revoking its lease. etcd does not notify the manager.
type Taken struct {
	Cluster, Key string
	At           time.Duration
}
