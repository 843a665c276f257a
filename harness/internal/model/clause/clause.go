// Package clause answers the limits that apply to a client, one clause at a time. A run gives an [Answer] for each clause, and a [Summary]
// turns the answers of many runs into one line for each clause:
//
//	failover within 5s: held in 14 runs, worst 4.7s (member-frozen)
//	takeover within 5s: BROKEN in 1 of 2 runs, worst 28.4s (owner-blackholed); the lease's TTL is 30s
//	idle timeout of 3s: fired after 3.0s of silence; no false alarm in 3 quiet minutes
//
// An answer only describes the verdicts of its run, and decides nothing.
package clause

import (
	"cmp"
	"slices"
)

// Kind is what a clause limits. The values are saved in files.
type Kind string

// The kinds.
const (
	Failover    Kind = "failover"     // how long a view is stale
	KeyBack     Kind = "key back"     // how long an own key is missing
	Takeover    Kind = "takeover"     // how long a lock has no rightful owner
	Retry       Kind = "retry"        // how long the client needs after the failed request of a trial
	FaultLimit  Kind = "recovery"     // any of these after one kind of fault; only used to say that the fault was not tested
	IdleTimeout Kind = "idle timeout" // how long the client keeps a silent watch
)

// kinds has the order of the lines.
var kinds = []Kind{Failover, KeyBack, Takeover, Retry, FaultLimit, IdleTimeout}

// Clause is one limit that applies to a client. All times in this package are in milliseconds.
type Clause struct {
	Kind  Kind    `json:"clause"`
	Limit float64 `json:"limit_ms"`
	// Fault is the kind of fault for which the user has set Limit. It is empty if Limit applies to all faults.
	Fault string `json:"fault,omitempty"`
	// Derived means that the user has set no limit, so that Limit is the default failover bound.
	Derived bool `json:"derived,omitempty"`
}

// State says whether a clause held in a run. The values are saved in files.
type State string

// The states.
const (
	NotTested State = "not tested"
	Held      State = "held"
	Broken    State = "broken"
	// An idle timeout is broken in one of these three ways.
	Early      State = "fired early"
	Late       State = "fired late or never"
	FalseAlarm State = "fired on a healthy cluster"
)

func (s State) isBroken() bool { return s != NotTested && s != Held }

// Answer is what one run has shown about a clause.
type Answer struct {
	Clause
	State State `json:"state"`
	// Took is the longest time that the run has compared with the limit. For an idle timeout, it is the silence after which the timeout
	// fired, or zero if it did not fire. Unfinished means that the run stopped waiting after Took.
	Took       float64 `json:"took_ms,omitempty"`
	Unfinished bool    `json:"unfinished,omitempty"`
	// Allowed is the bound that applied to Took if the fault had a derived bound of its own, and otherwise zero.
	Allowed float64 `json:"allowed_ms,omitempty"`
	// TTL is the TTL of a lease if that TTL is the reason why the limit was missed.
	TTL float64 `json:"ttl_ms,omitempty"`
	// Quiet is the longest time for which a healthy cluster had no updates, if that was longer than the idle timeout.
	Quiet float64 `json:"quiet_ms,omitempty"`
}

// compare orders the answers to one clause, the worst last.
func (a Answer) compare(b Answer) int {
	rank := func(a Answer) int {
		switch {
		case a.State == NotTested:
			return 0
		case a.State == Held:
			return 1
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.share(), b.share()))
}

// share returns how much of its time the client has used.
func (a Answer) share() float64 { return a.Took / cmp.Or(a.Allowed, a.Limit) }

// outweighs reports whether a replaces b as the answer of their run. A clause has not held if the run's longest time is undecided.
func (a Answer) outweighs(b Answer) bool {
	if a.State.isBroken() == b.State.isBroken() && a.share() != b.share() {
		return a.share() > b.share()
	}
	return a.compare(b) > 0
}

// Worst returns the worst of one run's answers to each clause.
func Worst(answers []Answer) (worst []Answer) {
	for _, a := range answers {
		i := slices.IndexFunc(worst, func(other Answer) bool { return other.Clause == a.Clause })
		if i < 0 {
			worst = append(worst, a)
		} else if a.outweighs(worst[i]) {
			worst[i] = a
		}
	}
	return worst
}
