package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
)

// SlowNote returns a note on the runs that passed only because the manager's own timers allow a slow recovery, or "" if there are none.
// setLimits returns the option with which the user can lower the limit for the given faults to [disruption.Slow]. The option names single
// faults, because a limit for all faults would also raise the steady-state limit.
func SlowNote(results []*harness.Result, setLimits func(faults []string) string) string {
	var slow []*harness.Result
	var faults []string
	for _, r := range results {
		for _, v := range r.Verdicts {
			if v.Rule == rule.SlowRecovery {
				slow = append(slow, r)
				faults = append(faults, strings.Fields(v.Trigger)...)
			}
		}
	}
	if len(slow) == 0 {
		return ""
	}

	slices.Sort(faults)
	return fmt.Sprintf("a recovery took over %v in %s, which the client's own timing allows. To fail that, add %s",
		disruption.Slow, Scenarios(slow), setLimits(slices.Compact(faults)))
}
