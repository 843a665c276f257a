package run

import (
	"errors"
	"sync/atomic"
)

// RefusedLookup is set when a virtual world has refused to look up a member's name outside a dialer. The run of that world resets it.
var RefusedLookup atomic.Bool

// ErrNeedsLookup is why a run is not judged if its client has not connected after such a lookup.
var ErrNeedsLookup = errors.New("the client looked up a member's name and never connected; in virtual time only its gRPC dialer may " +
	"do that, so use the embedded engine")
