package harness

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// Stall calls f, and returns an error if the machine's scheduling delay exceeded the engine's Timing.Slack meanwhile.
func Stall(e Engine, f func()) error {
	r := runstate.New(context.Background(), e.Name(), e.Timing(), 0)
	defer r.End()
	r.Recorder.Given("alpha") // scheduling delays count only once a manager has been given a cluster

	stop := watchStalls(e.Timing().Slack, 0, pathLength(e), r)
	f()
	if stalled := stop(); stalled != nil {
		return stalled
	}
	return nil
}
