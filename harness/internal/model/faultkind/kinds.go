// Package faultkind lists the kinds of faults, with the properties of each that other packages need. Begin with [Kind] and the table
// [All]. Package fault implements the faults.
package faultkind

import "slices"

// Kind is a kind of fault.
type Kind struct {
	Name string
	// Arguments lists the parameters of the fault's expression, separated by spaces. CLUSTER, MEMBER, GROUPS (two groups of members),
	// MANAGER, METHOD, VERSION, DELAY and JITTER are what their names say. POSITION is a write of a Kubernetes controller, and RESOURCE is
	// a Kubernetes resource. PATH and TERMS describe a failpoint. The others are kinds of requests: REQUEST (any that can be refused),
	// READ, WRITE, PUT, SWAP, WATCH, and ACCESS (a read or a write).
	Arguments string
	Traits    Trait
	// Word is the adjective that reports use for an affected member or manager, such as "hung".
	Word string
	// Weight is the fault's relative frequency in random schedules. The largest weights go to faults that silently leave a manager on a
	// member that is out of date. A fault with weight zero is not drawn by weight, because some engine or manager does not support it, or
	// because adding it would change the schedules of known seeds. Faults that hit a single request are drawn separately.
	Weight int
	// QuorumLoss is how many members the fault takes out of the quorum.
	QuorumLoss Share
}

// Trait is a set of flags that describe a kind of fault.
type Trait uint16

// The traits of a fault.
const (
	// Once means that the fault is over as soon as it has happened.
	Once Trait = 1 << iota
	// TLS means that the fault needs a cluster with TLS.
	TLS
	// Auth means that the fault needs a cluster with authentication.
	Auth
	// Watches means that the fault affects only watches.
	Watches
	// Leases means that the fault affects only leases.
	Leases
	// Wide means that the fault affects the whole cluster, although it names a member.
	Wide
	// Trial means that the fault can be judged only in a trial, which compares the run with runs without faults.
	Trial
	// InProcess means that the manager must run in this process, unless the fault targets a member.
	InProcess
	// Job means that the manager must be a program that does its work and exits.
	Job
	// Rebuilds means that the fault changes a cluster's membership, or backs up or replaces the members' data.
	Rebuilds
	// Restarts means that the fault only stops and starts members.
	Restarts
	// Local means that only the clients of the targeted member can notice the fault.
	Local
	// Setting means that the fault switches a state on, and healing switches it off. If such a fault overlaps with itself, only the last
	// heal switches the state off.
	Setting
	// Reload means that the fault changes the credentials, and lasts until a reload gives the new ones to the manager.
	Reload
	// Withholds means that a member holds back watch events and otherwise looks healthy, so that no single watch can notice the fault.
	Withholds
)

// Is reports whether the kind has a trait.
func (k Kind) Is(t Trait) bool { return k.Traits&t != 0 }

// Share is how many of a cluster's members are affected. For a fault between two groups, OneMember stands for the smaller group.
type Share int

// The values of a Share.
const (
	NoMember Share = iota
	OneMember
	AllMembers
)

// Of returns the kind with this name. For an unknown name, it returns a kind without traits. An empty Word is replaced by the name.
func Of(name string) Kind {
	k := Kind{Name: name}
	if i := slices.IndexFunc(All, func(k Kind) bool { return k.Name == name }); i >= 0 {
		k = All[i]
	}
	if k.Word == "" {
		k.Word = name
	}
	return k
}

// WordOf returns the phrase that describes a member with the named fault, such as "hung". For a user-defined fault X, it returns "under X".
func WordOf(name string) string {
	if !slices.ContainsFunc(All, func(k Kind) bool { return k.Name == name }) {
		return "under " + name
	}
	return Of(name).Word
}

// All lists the kinds, sorted by name.
var All = []Kind{
	{Name: "AddLearner", Arguments: "CLUSTER", Traits: Rebuilds, Weight: 2},
	{Name: "AddMember", Arguments: "CLUSTER", Traits: Once | Rebuilds, Weight: 2},
	{Name: "Alarm", Arguments: "CLUSTER", Weight: 4},
	{Name: "Backup", Arguments: "CLUSTER", Traits: Once | Rebuilds, Weight: 1},
	{Name: "Blackhole", Arguments: "MEMBER", Traits: Local, Word: "unreachable", Weight: 6},
	{Name: "BlackholeManager", Arguments: "CLUSTER MANAGER", Word: "unreachable", Weight: 4},
	{Name: "ChangeAfterRead", Arguments: "CLUSTER MANAGER READ", Traits: Once | Trial},
	{Name: "ChangeAfterReadBusy", Arguments: "CLUSTER MANAGER READ", Traits: Once | Trial},
	{Name: "ChangePassword", Arguments: "CLUSTER", Traits: Once | Auth | Reload, Weight: 1},
	{Name: "Compact", Arguments: "CLUSTER", Traits: Once, Weight: 4},
	{Name: "CompactWatch", Arguments: "CLUSTER MANAGER WATCH", Traits: Once},
	{Name: "Defragment", Arguments: "MEMBER DELAY", Traits: Once, Word: "stalled", Weight: 4, QuorumLoss: OneMember},
	{Name: "DelayCache", Arguments: "MANAGER RESOURCE DELAY", Word: "slow"},
	{Name: "DelayClients", Arguments: "MEMBER DELAY", Traits: Local, Word: "slow", Weight: 4},
	{Name: "DelayManager", Arguments: "CLUSTER MANAGER DELAY", Word: "slow", Weight: 2},
	{Name: "DelayWatch", Arguments: "MEMBER DELAY", Traits: Watches | Local | Withholds, Word: "slow", Weight: 4},
	{Name: "DeleteAfterWrite", Arguments: "MANAGER POSITION", Traits: Once},
	{Name: "DeleteKeys", Arguments: "CLUSTER", Traits: Once, Weight: 2},
	{Name: "DeleteParent", Arguments: "CLUSTER", Traits: Once},
	{Name: "DisableAuth", Arguments: "CLUSTER", Traits: Auth | Setting, Weight: 4},
	{Name: "DropAnswer", Arguments: "MEMBER METHOD", Traits: Local, Word: "dropping answers", Weight: 4},
	{Name: "DropKeepAlives", Arguments: "MEMBER", Traits: Leases | Local, Word: "not renewing leases", Weight: 3},
	{Name: "DropProgress", Arguments: "MEMBER", Traits: Watches | Local, Word: "silent", Weight: 3},
	{Name: "DropProgressRequests", Arguments: "MEMBER", Traits: Watches | Local, Word: "silent", Weight: 3},
	{Name: "DropWatchCreate", Arguments: "MEMBER", Traits: Local, Word: "ignoring new watches", Weight: 3},
	{Name: "EndWatch", Arguments: "CLUSTER MANAGER WATCH", Traits: Once},
	{Name: "ExpireCertificates", Arguments: "CLUSTER", Traits: TLS | Setting, Weight: 2},
	{Name: "ExpireTokens", Arguments: "CLUSTER", Traits: Once | Auth, Weight: 2},
	{Name: "FailDisk", Arguments: "MEMBER", Traits: Restarts, Word: "dead", Weight: 3, QuorumLoss: OneMember},
	{Name: "FailRequest", Arguments: "MEMBER METHOD", Traits: Local, Weight: 3},
	{Name: "Failpoint", Arguments: "CLUSTER PATH TERMS", Traits: InProcess, QuorumLoss: OneMember},
	{Name: "Freeze", Arguments: "MEMBER", Word: "frozen", Weight: 7, QuorumLoss: OneMember},
	{Name: "HalfOpen", Arguments: "MEMBER", Traits: Once | Local, Word: "half open", Weight: 4},
	{Name: "HalfOpenAPIServer", Arguments: "MANAGER", Traits: Once, Word: "half open"},
	{Name: "HangAPIServer", Arguments: "MANAGER", Traits: Setting, Word: "its API server hung"},
	{Name: "HangApply", Arguments: "MEMBER", Word: "stuck", Weight: 5, QuorumLoss: OneMember},
	{Name: "HangDisk", Arguments: "MEMBER", Word: "hung", Weight: 14, QuorumLoss: OneMember},
	{Name: "HangManagerDisk", Arguments: "MANAGER", Word: "without its disk"},
	{Name: "HoldWrite", Arguments: "CLUSTER MANAGER WRITE", Traits: Once | Trial},
	{Name: "Isolate", Arguments: "MEMBER", Word: "cut off", Weight: 8, QuorumLoss: OneMember},
	{Name: "Kill", Arguments: "MEMBER", Traits: Restarts, Word: "killed", Weight: 5, QuorumLoss: OneMember},
	{Name: "KillAPIServer", Arguments: "MANAGER", Traits: Setting, Word: "its API server gone"},
	{Name: "KillAfterWrite", Arguments: "MANAGER POSITION", Word: "killed"},
	{Name: "KillJob", Arguments: "CLUSTER MANAGER PUT", Traits: Once | Trial | Job},
	{Name: "KillJobBefore", Arguments: "CLUSTER MANAGER PUT", Traits: Once | Trial | Job},
	{Name: "KillManager", Arguments: "MANAGER", Word: "killed"},
	{Name: "LoseLease", Arguments: "CLUSTER", Traits: Once | Leases, Weight: 4},
	{Name: "LoseLeaseBeforeWrite", Arguments: "CLUSTER MANAGER PUT", Traits: Once | Trial},
	{Name: "LoseName", Arguments: "MEMBER"},
	{Name: "LoseQuorum", Arguments: "CLUSTER", Traits: Restarts, Word: "down", Weight: 6, QuorumLoss: AllMembers},
	{Name: "LoseResponse", Arguments: "CLUSTER MANAGER SWAP", Traits: Once},
	{
		Name: "MisadvertiseMember", Arguments: "MEMBER", Traits: Wide | Restarts | Setting,
		Word: "wrongly advertised", Weight: 2, QuorumLoss: OneMember,
	},
	{Name: "MoveLeader", Arguments: "MEMBER", Traits: Once | Wide, Weight: 4},
	{Name: "Partition", Arguments: "GROUPS", Word: "cut off", Weight: 6, QuorumLoss: OneMember},
	{Name: "PartitionOneWay", Arguments: "GROUPS", Word: "cut off one way", Weight: 5, QuorumLoss: OneMember},
	{Name: "Pause", Arguments: "MANAGER", Word: "paused"},
	{Name: "Refuse", Arguments: "MEMBER", Traits: Local, Word: "refusing", Weight: 3},
	{Name: "RefuseConnections", Arguments: "CLUSTER MANAGER", Traits: Once | Trial},
	{Name: "RefuseFrom", Arguments: "CLUSTER MANAGER ACCESS", Traits: Once | Trial | Job},
	{Name: "RefuseRequest", Arguments: "CLUSTER MANAGER REQUEST", Traits: Once},
	{Name: "RemoveMember", Arguments: "MEMBER", Traits: Once | Rebuilds, Weight: 2, QuorumLoss: OneMember},
	{Name: "Reset", Arguments: "MEMBER", Traits: Local, Word: "reset", Weight: 5},
	{Name: "Restart", Arguments: "MEMBER", Traits: Once | Restarts, Weight: 3, QuorumLoss: OneMember},
	{Name: "Restore", Arguments: "CLUSTER", Traits: Once | Rebuilds, Weight: 1, QuorumLoss: AllMembers},
	{Name: "RestoreBumped", Arguments: "CLUSTER", Traits: Once | Rebuilds, QuorumLoss: AllMembers},
	{Name: "RestoreMember", Arguments: "MEMBER", Traits: Once | Rebuilds, Weight: 2, QuorumLoss: OneMember},
	{Name: "RollingRestart", Arguments: "CLUSTER", Traits: Once | Restarts, Weight: 2, QuorumLoss: OneMember},
	{Name: "RotateCertificates", Arguments: "CLUSTER", Traits: Once | TLS | Reload, Weight: 2},
	{Name: "SilenceWatch", Arguments: "MEMBER", Traits: Watches | Local | Withholds, Word: "withholding events of one watch", Weight: 3},
	{Name: "SlowApply", Arguments: "MEMBER DELAY", Word: "slow", Weight: 4},
	{Name: "SlowDisk", Arguments: "MEMBER DELAY", Word: "slow", Weight: 5, QuorumLoss: OneMember},
	{Name: "SlowLink", Arguments: "MEMBER DELAY JITTER", Word: "slow", Weight: 4, QuorumLoss: OneMember},
	{Name: "StallRead", Arguments: "CLUSTER MANAGER READ", Traits: Once},
	{Name: "Upgrade", Arguments: "CLUSTER VERSION", Traits: Once | Restarts},
	{Name: "WipeAndRejoin", Arguments: "MEMBER", Traits: Once | Rebuilds, Weight: 2, QuorumLoss: OneMember},
	{Name: "WithholdEvents", Arguments: "MEMBER", Traits: Watches | Local | Withholds, Word: "withholding events", Weight: 6},
}
