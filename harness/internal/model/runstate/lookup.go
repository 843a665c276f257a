package runstate

import (
	"errors"
	"sync/atomic"
)

// RefusedLookup is set when the virtual engine has refused a DNS lookup of a member's name that was made outside a gRPC dialer. Each
// virtual run resets it.
var RefusedLookup atomic.Bool

// ErrNeedsLookup is the reason why a run is not judged if the manager never connected after a refused lookup; see [RefusedLookup].
var ErrNeedsLookup = errors.New("the client looked up a member's name and never connected; in virtual time only its gRPC dialer may " +
	"do that, so use the embedded engine")

// ErrOutsideWait matches the error of a run whose virtual time stood still because a goroutine waited for something outside the run.
var ErrOutsideWait = errors.New("a goroutine waits for something outside the run")
