package virtual

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// StuckError means that virtual time stopped advancing. It names the goroutines responsible, which either never block or wait for something
// such as a real socket, a file or a mutex. A stuck run is neither a pass nor a failure of the manager.
type StuckError struct {
	For  time.Duration // how long virtual time stood still, in real time
	busy error
	// isOutside means that a goroutine waits for something outside the bubble, such as a socket.
	isOutside bool
}

func (e *StuckError) Error() string {
	return fmt.Sprintf("virtual time has stood still for %v: %v", e.For, e.busy)
}

// Stuck returns true, which marks the run as one that cannot be judged; see [engine.Engine].
func (e *StuckError) Stuck() bool { return true }

// Is matches [runstate.ErrOutsideWait] if a goroutine waits for something outside the run.
func (e *StuckError) Is(target error) bool { return e.isOutside && target == runstate.ErrOutsideWait }
