package schedule

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// leavesAnotherMember reports whether the manager can get the events that a fault withholds from another member. If it cannot, nothing
// shows that an event is missing, because the faulty member still answers reads and progress requests. Even a correct manager would fail.
//
// The manager may watch just two members, so no two such faults may overlap in a cluster. And the faults that overlap one of them must
// leave a member untouched, whichever members they hit.
func leavesAnotherMember(s Schedule) bool {
	for _, c := range s.Clusters {
		for _, step := range s.Steps {
			if !step.withholdsEvents() || step.Action.Clusters()[0] != c.Name {
				continue
			}

			withholding, faulty := 0, 0
			for _, other := range s.Steps {
				overlaps := other.At <= rejoinTime(step) && step.At <= rejoinTime(other)
				if !overlaps || !slices.Contains(other.Action.Clusters(), c.Name) {
					continue
				}
				faulty += other.numMembers()
				if other.withholdsEvents() {
					withholding++
				}
			}
			if withholding > 1 || faulty >= c.Members {
				return false
			}
		}
	}
	return true
}

func (s Step) withholdsEvents() bool { return faultkind.Of(s.faultName()).Is(faultkind.Withholds) }

// numMembers returns how many members the step's fault impairs by name or role. For a partition, that is its smaller side.
func (s Step) numMembers() int {
	inject, _ := s.Action.(Inject)
	if _, isOnMember := inject.Fault.Member(); isOnMember {
		return 1
	}
	group, others := inject.Fault.Groups()
	return min(len(group), len(others))
}
