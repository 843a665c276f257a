package harness

import (
	"github.com/stormwatch/stormwatch/harness/record"
)

// Stall calls f, and returns an error if the machine stalled meanwhile.
func Stall(e Engine, f func()) error {
	stop := watchStalls(e.Timing().Slack, pathLength(e), record.NewRecorder(e.Timing()))
	f()
	if stalled := stop(); stalled != nil {
		return stalled
	}
	return nil
}
