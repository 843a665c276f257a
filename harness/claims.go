package harness

import (
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Claimer is a manager that owns the workload's locks or leaderships, see [Workload.SetLocks].
type Claimer interface {
	// Claims returns what the manager currently believes it owns in the cluster. It must answer from memory, at once.
	Claims(cluster string) []Claim
}

// ClaimPusher is a [Claimer] that reports every change of its claims, so that the harness knows exactly when each began and ended.
type ClaimPusher interface {
	Claimer
	// PushClaims is called once, before Apply. From then on the manager calls f with all its claims in a cluster whenever they change. The
	// calls for one cluster come in the order of the changes. f returns quickly.
	PushClaims(f func(cluster string, claims []Claim))
}

// Claim is a lock that a manager believes it owns. Make one with [NewClaim].
type Claim struct {
	// Thing is the subject of the lock.
	Thing Subject
	// Key is the key that makes the manager the owner, and Lease is that key's lease.
	Key   string
	Lease clientv3.LeaseID
	// Until is when the claim expires unless the manager hears from the cluster again. Code that acts as the owner compares it with the
	// clock first. Zero: the claim does not expire.
	Until time.Time
}

// NewClaim returns a claim on a lock, which the manager holds by a key under a lease. The claim does not expire unless Until is set.
func NewClaim(lock Lock, key string, lease clientv3.LeaseID) Claim {
	return Claim{Thing: lock.Subject, Key: key, Lease: lease}
}
