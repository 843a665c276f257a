package schedule

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// keepsQuorum reports whether each cluster has a working majority at all times, whichever members the roles in the schedule turn out to be.
// A member that joins later is not counted.
func keepsQuorum(s Schedule) bool {
	for _, c := range s.Clusters {
		members := make([][]string, len(s.Steps)) // the members that each step disables
		for i, step := range s.Steps {
			members[i] = disabledMembers(step, i, c)
		}
		// A quorum can be lost only when a step begins, so it is enough to check those instants.
		for _, begun := range s.Steps {
			disabled := map[string]bool{}
			for i, step := range s.Steps {
				if step.At == begun.At || step.At < begun.At && begun.At < rejoinTime(step) {
					for _, m := range members[i] {
						disabled[m] = true
					}
				}
			}
			if 2*len(disabled) >= c.Members {
				return false
			}
		}
	}
	return true
}

// rejoinTime returns when the members that a step disables rejoin the quorum. A removed member never does.
func rejoinTime(step Step) time.Duration {
	if inject, ok := step.Action.(Inject); ok && inject.Fault.Name() == "RemoveMember" {
		return math.MaxInt64
	}
	return step.At + step.For
}

// disabledMembers returns the members that a step takes out of a cluster's quorum. A role such as "leader" could be any member, so it is
// counted as a distinct member, named after the step's index.
func disabledMembers(step Step, number int, c harness.Spec) []string {
	inject, ok := step.Action.(Inject)
	if !ok || inject.Fault.Clusters()[0] != c.Name {
		return nil
	}
	switch faultkind.Of(inject.Fault.Name()).QuorumLoss {
	case faultkind.NoMember:
		return nil
	case faultkind.AllMembers:
		return c.Names()
	}
	if group, others := inject.Fault.Groups(); len(group) > 0 {
		var names []string
		for _, m := range slices.MinFunc([][]harness.Ref{group, others}, func(a, b []harness.Ref) int { return len(a) - len(b) }) {
			names = append(names, m.Member)
		}
		return names
	}
	if m, _ := inject.Fault.Member(); slices.Contains(c.Names(), m.Member) {
		return []string{m.Member}
	}
	return []string{strconv.Itoa(number)}
}
