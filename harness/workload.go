package harness

import "github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"

// Workload describes what other clients write to each cluster, and which view entries ([Facts]) follow from those keys. [Keys] and [Writes]
// make simple workloads. These are its fields, and its method:
//
//	Name     string                         // selects it in --workload
//	Summary  string                         // one sentence
//	Kinds    []Kind                         // the kinds of its facts
//	Prefixes []string                       // where the keys of its facts are
//	Facts    func(map[string]string) Facts  // derives facts from those keys
//	Keys     map[string]string              // put at the start; not facts
//	Programs func() []Program               // makes the writers of one cluster
//	Locks    []Lock                         // what managers can own
//	SetLocks(locks ...Lock)                 // replaces Locks
//
// "stormwatch list --workloads" describes the built-in workloads, which are in the folder fakes. For your own encoding, start from
// examples/discovery/stormwatch/workload.go, or from fakes/services if your keys have leases. Add your workload to [Candidate.Workloads].
//
// The workload tidb has two backup tasks. For a client that follows only one, use tidb.OneTaskWorkload, or --workload tidb-one-task.
//
// For the details:
//
//	go doc github.com/stormwatch/stormwatch/harness/internal/etcd/cluster.Workload
type Workload = cluster.Workload

// Ledger performs a workload's writes, and records the commits that the manager's view is compared with. A [Program] mostly calls these
// methods:
//
//	Pace() *Pace                         // spaces the program's writes
//	Write(ctx, subject, value, ops...)   // commits ops, which set a fact
//	WriteTogether(ctx, changes, ops...)  // the same for several facts
//	Put(ctx, ops...)                     // commits ops that change no fact
//	Get(ctx, key)                        // reads a key
//	Grant(ctx)                           // creates a lease
//	KeepAlive(ctx, lease)                // renews it, or returns ErrLeaseLost
//	Expired(subject, alive)              // records that a fact's lease expired
//
// For their results, and all methods:
//
//	go doc github.com/stormwatch/stormwatch/harness/internal/etcd/cluster.Ledger
type Ledger = cluster.Ledger

// Program is one writer of a [Workload]. It is a Go function, and has nothing to do with the programs under test of [Exec]. Its fields are:
//
//	Name string                                // its name in errors
//	Run  func(context.Context, *Ledger) error  // writes until the context ends
type Program = cluster.Program

// Pace spaces out the writes of a [Program], and blocks them while the workload is paused. Write one update after each call of Next, and
// defer End:
//
//	Next(ctx) bool  // waits until an update is due; false if ctx ends first
//	End()           // ends the last update
//
// For all methods:
//
//	go doc github.com/stormwatch/stormwatch/harness/internal/etcd/cluster.Pace
type Pace = cluster.Pace

// Lock is a lock or a leadership, which one manager at a time can own. Its fields are:
//
//	Subject Subject  // its kind and name
//	Prefix  string   // where contenders put their keys, each under its own lease
type Lock = cluster.Lock

// ErrLeaseLost means that a lease has expired or was revoked.
var ErrLeaseLost = cluster.ErrLeaseLost
