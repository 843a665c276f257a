package harness

import (
	"context"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
)

// Stall calls f, and returns an error if the machine stalled meanwhile.
func Stall(e Engine, f func()) error {
	r := run.New(context.Background(), e.Name(), e.Timing(), 0)
	defer r.End()
	r.Recorder.Given("alpha") // stalls count only once a manager has a cluster

	stop := watchStalls(e.Timing().Slack, 0, pathLength(e), r)
	f()
	if stalled := stop(); stalled != nil {
		return stalled
	}
	return nil
}
