// Package kinds lists the kinds of faults, with what other packages need to know about each. Package fault implements them.
package kinds

import "slices"

// Kind is a kind of fault.
type Kind struct {
	Name string
	// Arguments are the parameters of its expression: a CLUSTER, a MEMBER, GROUPS of members, a MANAGER, a METHOD, a VERSION, a DELAY, a
	// JITTER, a POSITION, a RESOURCE, a failpoint's PATH and TERMS, or a kind of request: any REQUEST that can be refused,
	// a READ, a WRITE, a PUT, a SWAP, a WATCH, or an ACCESS, which reads or writes.
	Arguments string
	Traits    Trait
	// Word describes an affected member or manager: "hung".
	Word string
	// Weight is its relative frequency among random faults. Heavier kinds silently leave a manager on a member that is no longer in charge.
	// Zero: it is never drawn, because some engine or manager does not support it, or to keep the schedules of known seeds. Faults at one
	// request are drawn apart from the others.
	Weight int
	// QuorumLoss is how many members take no part in the quorum because of it.
	QuorumLoss Share
}

// Trait is a set of flags.
type Trait uint16

// Once means that a fault is over as soon as it has happened, TLS and Auth that its cluster needs TLS, or authentication. Watches and
// Leases mean that it affects only those, and Wide that it affects the whole cluster although it names a member. Trial means that only a
// trial can judge it, InProcess that the client must run in this process unless the fault is on a member, and Job that it must be a job.
// Rebuilds means that it changes a cluster's members or their data, and Restarts that it only stops and starts members. Local means that
// only the clients of its member can notice it.
const (
	Once Trait = 1 << iota
	TLS
	Auth
	Watches
	Leases
	Wide
	Trial
	InProcess
	Job
	Rebuilds
	Restarts
	Local
)

// Is reports whether the kind has a trait.
func (k Kind) Is(t Trait) bool { return k.Traits&t != 0 }

// Share is how many of a cluster's members are affected. With two groups, OneMember means the smaller group.
type Share int

// The shares.
const (
	NoMember Share = iota
	OneMember
	AllMembers
)

// Of returns the kind with this name. If the table has no word for it, the name is used as its word.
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

// WordOf returns the word that describes a member under a fault, which may be a user's own.
func WordOf(name string) string {
	if !slices.ContainsFunc(All, func(k Kind) bool { return k.Name == name }) {
		return "under " + name
	}
	return Of(name).Word
}

// All lists the kinds, sorted by name.
var All = []Kind{
	{"AddLearner", "CLUSTER", Rebuilds, "", 2, NoMember},
	{"AddMember", "CLUSTER", Once | Rebuilds, "", 2, NoMember},
	{"Alarm", "CLUSTER", 0, "", 4, NoMember},
	{"Backup", "CLUSTER", Once | Rebuilds, "", 1, NoMember},
	{"Blackhole", "MEMBER", Local, "unreachable", 6, NoMember},
	{"BlackholeManager", "CLUSTER MANAGER", 0, "unreachable", 4, NoMember},
	{"ChangeAfterRead", "CLUSTER MANAGER READ", Once | Trial, "", 0, NoMember},
	{"ChangeAfterReadBusy", "CLUSTER MANAGER READ", Once | Trial, "", 0, NoMember},
	{"ChangePassword", "CLUSTER", Once | Auth, "", 1, NoMember},
	{"Compact", "CLUSTER", Once, "", 4, NoMember},
	{"CompactWatch", "CLUSTER MANAGER WATCH", Once, "", 0, NoMember},
	{"Defragment", "MEMBER DELAY", Once, "stalled", 4, OneMember},
	{"DelayCache", "MANAGER RESOURCE DELAY", 0, "slow", 0, NoMember},
	{"DelayClients", "MEMBER DELAY", Local, "slow", 4, NoMember},
	{"DelayManager", "CLUSTER MANAGER DELAY", 0, "slow", 2, NoMember},
	{"DelayWatch", "MEMBER DELAY", Watches | Local, "slow", 4, NoMember},
	{"DeleteAfterWrite", "MANAGER POSITION", Once, "", 0, NoMember},
	{"DeleteKeys", "CLUSTER", Once, "", 2, NoMember},
	{"DeleteParent", "CLUSTER", Once, "", 0, NoMember},
	{"DisableAuth", "CLUSTER", Auth, "", 4, NoMember},
	{"DropAnswer", "MEMBER METHOD", Local, "dropping answers", 4, NoMember},
	{"DropKeepAlives", "MEMBER", Leases | Local, "not renewing leases", 3, NoMember},
	{"DropProgress", "MEMBER", Watches | Local, "silent", 3, NoMember},
	{"DropProgressRequests", "MEMBER", Watches | Local, "silent", 3, NoMember},
	{"DropWatchCreate", "MEMBER", Local, "ignoring new watches", 3, NoMember},
	{"EndWatch", "CLUSTER MANAGER WATCH", Once, "", 0, NoMember},
	{"ExpireCertificates", "CLUSTER", TLS, "", 2, NoMember},
	{"ExpireTokens", "CLUSTER", Once | Auth, "", 2, NoMember},
	{"FailDisk", "MEMBER", Restarts, "dead", 3, OneMember},
	{"FailRequest", "MEMBER METHOD", Local, "", 3, NoMember},
	{"Failpoint", "CLUSTER PATH TERMS", InProcess, "", 0, OneMember},
	{"Freeze", "MEMBER", 0, "frozen", 7, OneMember},
	{"HalfOpen", "MEMBER", Once | Local, "half open", 4, NoMember},
	{"HalfOpenAPIServer", "MANAGER", Once, "half open", 0, NoMember},
	{"HangAPIServer", "MANAGER", 0, "its API server hung", 0, NoMember},
	{"HangApply", "MEMBER", 0, "stuck", 5, OneMember},
	{"HangDisk", "MEMBER", 0, "hung", 14, OneMember},
	{"HangManagerDisk", "MANAGER", 0, "without its disk", 0, NoMember},
	{"HoldWrite", "CLUSTER MANAGER WRITE", Once | Trial, "", 0, NoMember},
	{"Isolate", "MEMBER", 0, "cut off", 8, OneMember},
	{"Kill", "MEMBER", Restarts, "killed", 5, OneMember},
	{"KillAPIServer", "MANAGER", 0, "its API server gone", 0, NoMember},
	{"KillAfterWrite", "MANAGER POSITION", 0, "killed", 0, NoMember},
	{"KillJob", "CLUSTER MANAGER PUT", Once | Trial | Job, "", 0, NoMember},
	{"KillJobBefore", "CLUSTER MANAGER PUT", Once | Trial | Job, "", 0, NoMember},
	{"KillManager", "MANAGER", 0, "killed", 0, NoMember},
	{"LoseLease", "CLUSTER", Once | Leases, "", 4, NoMember},
	{"LoseLeaseBeforeWrite", "CLUSTER MANAGER PUT", Once | Trial, "", 0, NoMember},
	{"LoseName", "MEMBER", 0, "", 0, NoMember},
	{"LoseQuorum", "CLUSTER", Restarts, "down", 6, AllMembers},
	{"LoseResponse", "CLUSTER MANAGER SWAP", Once, "", 0, NoMember},
	{"MisadvertiseMember", "MEMBER", Wide | Restarts, "wrongly advertised", 2, OneMember},
	{"MoveLeader", "MEMBER", Once | Wide, "", 4, NoMember},
	{"Partition", "GROUPS", 0, "cut off", 6, OneMember},
	{"PartitionOneWay", "GROUPS", 0, "cut off one way", 5, OneMember},
	{"Pause", "MANAGER", 0, "paused", 0, NoMember},
	{"Refuse", "MEMBER", Local, "refusing", 3, NoMember},
	{"RefuseConnections", "CLUSTER MANAGER", Once | Trial, "", 0, NoMember},
	{"RefuseFrom", "CLUSTER MANAGER ACCESS", Once | Trial | Job, "", 0, NoMember},
	{"RefuseRequest", "CLUSTER MANAGER REQUEST", Once, "", 0, NoMember},
	{"RemoveMember", "MEMBER", Once | Rebuilds, "", 2, OneMember},
	{"Reset", "MEMBER", Local, "reset", 5, NoMember},
	{"Restart", "MEMBER", Once | Restarts, "", 3, OneMember},
	{"Restore", "CLUSTER", Once | Rebuilds, "", 1, AllMembers},
	{"RestoreBumped", "CLUSTER", Once | Rebuilds, "", 0, AllMembers},
	{"RestoreMember", "MEMBER", Once | Rebuilds, "", 2, OneMember},
	{"RollingRestart", "CLUSTER", Once | Restarts, "", 2, OneMember},
	{"RotateCertificates", "CLUSTER", Once | TLS, "", 2, NoMember},
	{"SilenceWatch", "MEMBER", Watches | Local, "withholding events of one watch", 3, NoMember},
	{"SlowApply", "MEMBER DELAY", 0, "slow", 4, NoMember},
	{"SlowDisk", "MEMBER DELAY", 0, "slow", 5, OneMember},
	{"SlowLink", "MEMBER DELAY JITTER", 0, "slow", 4, OneMember},
	{"StallRead", "CLUSTER MANAGER READ", Once, "", 0, NoMember},
	{"Upgrade", "CLUSTER VERSION", Once | Restarts, "", 0, NoMember},
	{"WipeAndRejoin", "MEMBER", Once | Rebuilds, "", 2, OneMember},
	{"WithholdEvents", "MEMBER", Watches | Local, "withholding events", 6, NoMember},
}
