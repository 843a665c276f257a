package harness

import "github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"

// Cluster is a running etcd cluster. A scenario mostly calls Leader, Followers, Members, Member and PauseLoad. For all methods:
//
//	go doc github.com/stormwatch/stormwatch/harness/internal/etcd/cluster.Cluster
type Cluster = cluster.Cluster

// Member is one etcd server of a [Cluster]. A scenario mostly passes it to a fault, or calls Name, Leads and Status. For all methods:
//
//	go doc github.com/stormwatch/stormwatch/harness/internal/etcd/cluster.Member
type Member = cluster.Member

// Workload says what other clients write to each cluster, and which facts follow from those keys. "stormwatch list --workloads" describes
// those in the folder fakes. For your own encoding, start from examples/discovery/stormwatch/workload.go, or from fakes/services if your
// keys have leases. Add yours to [Candidate.Workloads], and select it with --workload.
//
// The workload tidb has two backup tasks. For a client that follows only one, use tidb.OneTaskWorkload, or --workload tidb-one-task.
//
// For its fields:
//
//	go doc github.com/stormwatch/stormwatch/harness/internal/etcd/cluster.Workload
type Workload = cluster.Workload

// Ledger makes a workload's writes and records them as the truth. A workload mostly calls Write, Grant and Pace. For all methods:
//
//	go doc github.com/stormwatch/stormwatch/harness/internal/etcd/cluster.Ledger
type Ledger = cluster.Ledger

type (
	// Ref names a member by its Cluster, and its name or role as Member.
	Ref = cluster.Ref
	// Referrer is a [Ref] or a [Member].
	Referrer = cluster.Referrer
	// Program is one writer of a [Workload], with a Name and a function Run that gets a [Ledger].
	Program = cluster.Program
	// Lock is a lock or a leadership: a Subject, and the Prefix under which contenders put their keys.
	Lock = cluster.Lock
	// Pace spaces the writes of a [Program], and holds them while the load is paused.
	Pace = cluster.Pace
)

// Roles select a member by what it does. They never collide with member names.
const (
	// RoleLeader is the member that a majority follows.
	RoleLeader = cluster.RoleLeader
	// RoleFollower is the first running member, in order, that does not lead.
	RoleFollower = cluster.RoleFollower
	// RoleWatched is the first member, in order, that serves one of the manager's watches, or else the member that got its last request.
	RoleWatched = cluster.RoleWatched
)

// Roles returns all roles.
func Roles() []string { return cluster.Roles() }

// ParseRef parses the output of Ref.String. The error describes the expected format.
func ParseRef(text string) (Ref, error) { return cluster.ParseRef(text) }

// ErrLeaseLost means that a lease has expired or was revoked.
var ErrLeaseLost = cluster.ErrLeaseLost
