package etcdtest

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// slowTicks is an engine whose raft ticks twice in an election timeout, instead of ten times. Ticks are much of the cost of an idle
// cluster. The timeouts of elections and requests and the shortest TTL stay the same, but a slow disk or peer would cause an election.
type slowTicks struct{ *virtual.Engine }

// tickOffset delays the body, whose timers would otherwise fire at the very instants at which etcd looks for expired leases.
const tickOffset = 300 * time.Millisecond

func (e slowTicks) Timing() bound.Timing {
	timing := e.Engine.Timing()
	timing.Heartbeat = timing.Election / 2
	timing.Observe = timing.Heartbeat
	return timing
}

// timed returns the engine with the bubble's ticks.
func (b *bubble) timed(e *virtual.Engine) harness.Engine {
	if b.slowTicks {
		return slowTicks{e}
	}
	return e
}
