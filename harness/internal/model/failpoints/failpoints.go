// Package failpoints has the functions of a [point.Board] that only the engines and their links need. They are not methods of Board,
// because users could then come to depend on them.
package failpoints

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/unexported"
)

// Operation is a message, a write or a new connection that has reached some failpoints.
type Operation = unexported.Operation[point.Kind]

// Arrive evaluates the failpoints for an operation that reached them at the given time. It does not block. Delays count from that time, so
// they do not add up along a queue of operations.
var Arrive = unexported.Arrive.(func(b *point.Board, at time.Time, paths ...point.Path) Operation)

// Can reports whether the current terms of a failpoint can produce a decision of the given kind. It does not use up a count.
var Can = unexported.Can.(func(*point.Board, point.Path, point.Kind) bool)

// AwaitFlow blocks until none of the failpoints drops data or stops all of it. They may still delay data. AwaitFlow returns
// io.ErrClosedPipe if done is closed first.
var AwaitFlow = unexported.AwaitFlow.(func(b *point.Board, done <-chan struct{}, paths ...point.Path) error)
