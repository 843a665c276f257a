package bound_test

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
)

// A manager that probes its member less often gets more time to notice that the member is stale, so its failover bound is longer.
func ExampleTiming_With() {
	for _, every := range []time.Duration{time.Second, 10 * time.Second} {
		timing := bound.Production().With(bound.Manager{ProbeInterval: every, ProbeTimeout: time.Second, ProbeGrace: time.Second})
		fmt.Println(bound.Bounds{Timing: timing}.FaultEstimate())
	}
	// Output:
	// 17.05s
	// 26.05s
}
