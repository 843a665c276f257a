package rule

import (
	"slices"
)

// The names of the checks of every run. They are saved in files, and users type them, so they do not change.
const (
	EndState     = "end state"
	NothingLost  = "nothing lost"
	NoWayBack    = "no way back"
	OneOwner     = "one owner"
	OwnKeys      = "own keys"
	Freshness    = "freshness"
	Isolation    = "isolation"
	Availability = "availability"
	Recovery     = "recovery"
	Honesty      = "honesty"
	IdleTimeout  = "idle timeout"
	Leaks        = "leaks"
	Gentleness   = "gentleness"
	Load         = "load"
	Promises     = "watch promises"
)

// The names of the requirements, which are conditions that a scenario sets during a run. [Recovery] names both a check and a requirement.
const (
	NoCrash   = "no crash"
	Start     = "start"
	Apply     = "apply"
	Owner     = "owner"
	Fresh     = "fresh"
	Calm      = "calm"
	Steady    = "steady"
	Measured  = "measured"
	SecondRun = "second run"
)

// Rank says how much a failure hurts the client's users. The worst comes first.
type Rank int

// The ranks.
const (
	Down Rank = iota // a crash or a hang
	WrongData
	WrongOwner // two owners, or none
	MissingKeys
	StaleData
	WrongReport
	Waste // leaks and traffic
	Unranked
)

// CheckKind is the kind of a [CheckInfo].
type CheckKind int

// The kinds.
const (
	RecordCheck CheckKind = iota // a check of every run, which package check judges
	Requirement                  // a condition that a scenario sets
	Rule                         // a rule whose rank differs from its check's; package rule explains it
)

// CheckInfo is a row of [Checks].
type CheckInfo struct {
	Name string
	Kind CheckKind
	Rank Rank
	// Text is printed by "stormwatch explain". Its first sentence is the summary, and the manual quotes the first two sentences.
	Text string
}

// Checks lists the checks and requirements in order of severity. The worst failure comes first, also within a rank.
var Checks = []CheckInfo{
	{HungApply, Rule, Down, ""},
	{NoCrash, Requirement, Down, "Your client does not panic, exit, spin, or send an endless storm of requests. After a panic or an " +
		"exit, no other check runs. A program may exit with status 0 once it has released everything. With `--restart`, a program may " +
		"also exit because of a fault. A job may exit with any status, but it must not hang, take longer than your `--within`, or die " +
		"of a runtime error."},
	{CallPanicked, Rule, Down, ""},
	{Start, Requirement, Down, "Your client starts and shows current data in time. If a program needs longer to start, raise " +
		"`--ready-within`."},
	{Apply, Requirement, Down, "Your client accepts a new configuration without an error."},

	{EndState, RecordCheck, WrongData, "The command that you give as `--check` passes once the faults have ended. If your client is a " +
		"Kubernetes controller, it must also have damaged no object."},
	{Check, Rule, WrongData, ""},
	{LateWrite, Rule, WrongData, ""},
	{NothingLost, RecordCheck, WrongData, "Your client misses no update. Its data at a revision matches etcd's data at that revision, " +
		"its watches skip no update, and it never overwrites an update that it has not seen."},
	{NoWayBack, RecordCheck, WrongData, "Your client's data never rolls back to an older state."},

	{OneOwner, RecordCheck, WrongOwner, "A lock or a leadership never has two owners, or an owner whose key is gone. If a client is " +
		"waiting for a lock, the lock gets a new owner in time. With `--leads` or `--works`, a program acts as the leader only while it " +
		"holds its lock. A Kubernetes controller changes objects only while it holds its Lease."},
	{Owner, Requirement, WrongOwner, "Every lock has an owner in time when the scenario waits for an owner. The TTL of your client's " +
		"lease must be short enough that the scenario can wait for the lease to expire."},

	{ForeignKeyGone, Rule, MissingKeys, ""},
	{OwnKeys, RecordCheck, MissingKeys, "The keys that your client maintains, such as its registration, exist while etcd is healthy and " +
		"return soon after a fault. A Go client removes these keys when it is closed. Your client must also leave the keys of other " +
		"clients alone."},

	{OneEndpoint, Rule, StaleData, ""},
	{Freshness, RecordCheck, StaleData, "Your client's data keeps up with etcd. After a fault begins or ends, the data may be as stale " +
		"as the failover bound in the column BOUND, or as the limit that you set with `--within`. If your client drops an entry that " +
		"etcd still has, its data counts as stale from that moment. Time does not count while the reads of Stormwatch's own control " +
		"client fail or take longer than the request timeout."},
	{Isolation, RecordCheck, StaleData, "A fault in one cluster does not make your client's data from another cluster stale."},
	{Availability, RecordCheck, StaleData, "Your program keeps answering the command that you give as `--probe`. A probe does not count " +
		"while etcd cannot serve requests, or while the program still has time to recover from a fault."},
	{Recovery, RecordCheck, StaleData, "Your client recovers from a fault in time. In `request-faults`, it must get back the watches, " +
		"keys and leases that it has without a fault; in other scenarios, this check only measures the time, and freshness decides " +
		"whether that was too long. After a job has failed, either a rerun of the job must succeed in time, or your `--check` must pass."},

	{Honesty, RecordCheck, WrongReport, "Your client reports its health truthfully. It does not call stale data up to date, and it does " +
		"not call fresh data stale for long. The method `View` of a Go client must also return immediately."},
	{IdleTimeout, RecordCheck, WrongReport, "If your client declares an idle timeout, the timeout fires once a watch has been silent for " +
		"that long. The timeout never fires while etcd and the watch are healthy."},

	{HungClose, Rule, Waste, ""},
	{Leaks, RecordCheck, Waste, "Your client does not leave behind or accumulate goroutines, connections, watches, leases or old values. " +
		"It also stops serving the data of a cluster that was removed from its configuration. A pool that fills up once is not a leak. " +
		"In virtual time, your code must send no request through an etcd client that was closed more than two minutes earlier."},
	{Excess, Rule, Waste, ""},
	{Gentleness, RecordCheck, Waste, "Your client's dials, requests and watches stay within a budget, which allows for a program's " +
		"normal traffic. Your client does not keep sending requests that etcd refuses, and does not abandon a member that is healthy or " +
		"only slightly slow. For Go code, the retries that clientv3 makes within one call by default are not counted."},
	{BusyLoop, Rule, Waste, ""},

	{Load, RecordCheck, Unranked, "The workload keeps writing to etcd. This is a check of the run and not of your client, so a gap in " +
		"the writes makes the run \"not judged\"."},
	{Promises, RecordCheck, Unranked, "etcd delivers every event once and in order, unless a fault prevents that. This is a check of " +
		"etcd and not of your client, so a violation makes the run \"not judged\"."},
	{Fresh, Requirement, Unranked, "Your client shows a new update in time when the scenario waits for that update. For example, a " +
		"scenario waits for an update after it has healed a fault."},
	{Calm, Requirement, Unranked, "Your client's data stays fresh during a fault that should not affect the data, such as a fault in " +
		"another cluster."},
	{Steady, Requirement, Unranked, "The cluster keeps its leader while a member is merely slow. This is a check of the run and not of " +
		"your client, so an election makes the run \"not judged\"."},
	{IdleTimeoutRequired, Requirement, Unranked, "If your client declares an idle timeout, it ends a watch that has gone silent in " +
		"time, or reports the timeout."},
	{Measured, Requirement, Unranked, "The scenario records how long your client took to recover. This check never fails."},
	{Impact, Requirement, Unranked, "The faults have hit something that your client was using. This check never fails. If the " +
		"faults of a built-in scenario hit nothing that a program was using, the scenario is skipped, and the result gives the reason."},
	{SecondRun, Requirement, Unranked, "If a job is run again and exits with status 0, your `--check` passes afterwards. A failure " +
		"means that the job has repeated a step or has skipped a step. See docs/any-program.md#jobs."},
}

// ChecksByName returns the rows of [Checks] that have one of the given kinds.
func ChecksByName(kinds ...CheckKind) []CheckInfo {
	return slices.DeleteFunc(slices.Clone(Checks), func(r CheckInfo) bool { return !slices.Contains(kinds, r.Kind) })
}

// CheckNames returns the names of the rows of [Checks] that have one of the given kinds.
func CheckNames(kinds ...CheckKind) (names []string) {
	for _, r := range ChecksByName(kinds...) {
		names = append(names, r.Name)
	}
	return names
}
