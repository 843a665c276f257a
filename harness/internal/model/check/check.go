// Package check has the name, the rank and the explanation of each check. Package oracle has the code of those that judge every run.
package check

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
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

// The names of the requirements, which a scenario checks by itself. Recovery is one too.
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

// Kind is the kind of a [Row].
type Kind int

// The kinds.
const (
	Oracle      Kind = iota // package oracle judges it
	Requirement             // a scenario does
	Rule                    // a rule whose rank differs from its check's; package rule explains it
)

// Row is a row of [Table].
type Row struct {
	Name string
	Kind Kind
	Rank Rank
	// Text is for explain. Its first sentence is the summary, and the manual has the first two.
	Text string
}

// Table has the checks by the harm of their failure. The worst comes first, also within a rank.
var Table = []Row{
	{rule.HungApply, Rule, Down, ""},
	{rule.HungClose, Rule, Down, ""},
	{NoCrash, Requirement, Down, "The client does not panic, exit or spin, and makes no endless storm of requests. " +
		"After a crash, nothing else is checked. A program may exit " +
		"with status 0 once it has released everything, and with `--restart` also because of a fault. A job may exit with any status, " +
		"but must not hang, miss your `--within` or have a runtime fault."},
	{rule.CallPanicked, Rule, Down, ""},
	{Start, Requirement, Down, "The client starts, and shows current data in time. For a program that needs longer, raise " +
		"`--ready-within`."},
	{Apply, Requirement, Down, "The client accepts a new configuration without an error."},

	{EndState, Oracle, WrongData, "Once the faults have ended, your `--check` passes, and a Kubernetes controller has harmed no object."},
	{rule.Check, Rule, WrongData, ""},
	{rule.LateWrite, Rule, WrongData, ""},
	{NothingLost, Oracle, WrongData, "The client misses no update. A view at a revision shows exactly the commits up to that revision, " +
		"no watch skips an update, and the client overwrites none that it has not seen."},
	{NoWayBack, Oracle, WrongData, "The client's data never rolls back to an older state."},

	{OneOwner, Oracle, WrongOwner, "A lock or leadership never has two owners, or an owner without its key. A wanted lock gets a new " +
		"owner in time. With `--leads` or `--works`, a program acts as the leader only while it holds its lock. A controller changes " +
		"objects only while it holds the lease."},
	{Owner, Requirement, WrongOwner, "Every lock gets an owner in time, at a point where the scenario waits for one. The TTL of the " +
		"client's lease must be short enough to wait for."},

	{rule.ForeignKeyGone, Rule, MissingKeys, ""},
	{OwnKeys, Oracle, MissingKeys, "The client's own keys exist while all is well, and return soon after a fault. A Go client removes " +
		"them when it is closed. Other clients' keys are left alone."},

	{Freshness, Oracle, StaleData, "The client's data keeps up with etcd. After a fault begins or ends, it may be as old as the column " +
		"BOUND says, or as `--within` sets. A fact that the view drops ages from then on. Time in which no client could read does " +
		"not count."},
	{Isolation, Oracle, StaleData, "A fault in one cluster does not make the client's data from another cluster stale."},
	{Availability, Oracle, StaleData, "The program keeps answering its `--probe`. Probes do not count while etcd cannot serve, or while " +
		"the program still has time to recover."},
	{Recovery, Oracle, StaleData, "The client recovers from a fault in time. In a trial of `request-faults`, it gets back to what it had " +
		"without a fault; in other scenarios this only measures, and freshness judges. After a job has failed, a rerun succeeds in time, " +
		"or your `--check` passes."},

	{Honesty, Oracle, WrongReport, "The client reports its health truthfully. A stale view does not claim to be up to date, and a fresh " +
		"one does not claim the opposite for long. A Go client's `View` returns immediately."},
	{IdleTimeout, Oracle, WrongReport, "If the client has an idle timeout, it fires after that much silence, and never while all is well."},

	{Leaks, Oracle, Waste, "No goroutine, connection, watch or lease is left behind or piles up, nor do old values. No removed " +
		"cluster is served. A pool may fill once. In virtual time, no request goes to a client two minutes after it was closed."},
	{rule.Excess, Rule, Waste, ""},
	{Gentleness, Oracle, Waste, "The client's dials, requests and watches stay within a budget, which allows for a program's normal " +
		"traffic. It does not keep sending requests that etcd refuses, or leave a healthy or slightly slow member."},
	{rule.BusyLoop, Rule, Waste, ""},

	{Load, Oracle, Unranked, "The workload keeps writing. This checks the run and not your client, so a gap makes the run \"not judged\"."},
	{Promises, Oracle, Unranked, "etcd delivers every event once and in order, unless a fault prevents it. This checks etcd and not " +
		"your client, so a violation makes the run \"not judged\"."},
	{Fresh, Requirement, Unranked, "The client shows a new update in time, at a point where the scenario waits for one, such as after " +
		"healing a fault."},
	{Calm, Requirement, Unranked, "The client's data stays fresh during a fault that should not affect it, such as one in " +
		"another cluster."},
	{Steady, Requirement, Unranked, "The cluster keeps its leader while a member is only slow. This checks the run and not your client, " +
		"so an election makes the run \"not judged\"."},
	{rule.IdleTimeoutRequired, Requirement, Unranked, "A client with an idle timeout reports it in time, once its watch has gone silent."},
	{Measured, Requirement, Unranked, "The scenario records how long the client took to recover. This never fails."},
	{rule.Impact, Requirement, Unranked, "The faults have hit something that the client was using. This never fails: a built-in scenario " +
		"that has tested nothing of a program is skipped, with the reason."},
	{SecondRun, Requirement, Unranked, "A job that is run again, and exits with status 0, passes your `--check`. Otherwise it has done " +
		"a step twice, or has skipped one. See docs/jobs.md."},
}

// Rows returns the rows of some kinds.
func Rows(kinds ...Kind) []Row {
	return slices.DeleteFunc(slices.Clone(Table), func(r Row) bool { return !slices.Contains(kinds, r.Kind) })
}

// Names returns the names in the rows of some kinds.
func Names(kinds ...Kind) (names []string) {
	for _, r := range Rows(kinds...) {
		names = append(names, r.Name)
	}
	return names
}
