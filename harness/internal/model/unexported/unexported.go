// Package unexported lets the harness use parts of its public types that users should not see. The package that defines a type assigns the
// functions for that type when it is initialized. This package lies below all of them, so it cannot name their types.
package unexported

import "time"

// FixIntervals marks a *harness.Candidate as a manager whose intervals are fixed, and so ignore the timing that the harness suggests.
var FixIntervals func(candidate any)

// SetTerms makes a *harness.Plan enable its failpoint with terms in the syntax of pingcap/failpoint. The plan's switches must list every
// decision that the terms can yield, and must all refer to that failpoint.
var SetTerms func(plan any, terms string)

// SetSwitchesNow gives a *harness.Plan a func() []harness.Switch, which returns the switches that the fault would have with the current
// members of its cluster. The harness uses it to extend an active fault to a member that joins.
var SetSwitchesNow func(plan, switches any)

// SetIsOver gives a *harness.Plan a function that reports whether another fault has undone this one, as a restore undoes a kill.
var SetIsOver func(plan any, isOver func() bool)

// SetScope gives a record.Scope to each active fault of a *record.Recorder that has the given text.
var SetScope func(recorder any, text string, scope any)

// Arrive, Can and AwaitFlow are functions of a *point.Board. Package failpoints gives them their types, and describes them.
var Arrive, Can, AwaitFlow any

// Operation is a message, a write or a new connection that has reached some failpoints. Kind is point.Kind.
type Operation[Kind any] interface {
	// Waits reports whether a failpoint delays or hangs the operation.
	Waits() bool
	// Wait blocks while a failpoint delays or hangs the operation. Its result is that of point.Board.Pass.
	Wait(done <-chan struct{}) Kind
}

// SentAt returns when the member sent the data that a *link.Conn has last returned from Read. Only the goroutine that reads may call it.
var SentAt func(conn any) time.Time
