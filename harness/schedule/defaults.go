package schedule

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// defaultStart is the default start of a step. By then the manager has attached itself to its members.
const defaultStart = 5 * time.Second

// defaultHold is how long a fault without "for" stays active after the last step, if the schedule has no until. It is several times the
// usual failover bound, and long enough for a lease of 60 s to expire and be replaced. A manager's own bound is not known when a schedule
// is read. If that bound is longer, the result says that failover was not tested.
const defaultHold = 90 * time.Second

// needsUntil reports whether [Parse] must supply a default for [Schedule.Until]. A fault without "for" lasts until the run ends. If the run
// ended with the last step, such a fault might be healed at once, and any manager would pass. A load pause needs the default only if it
// would otherwise take no time at all.
func (s Schedule) needsUntil() bool {
	if s.Until > 0 || s.Trial != "" || s.Run.Fails != "" {
		return false
	}

	end := s.End()
	return slices.ContainsFunc(s.Steps, func(step Step) bool {
		switch action := step.Action.(type) {
		case Inject:
			return step.For == 0 && !action.Fault.Once()
		case Rest:
			return step.At == end
		}
		return false
	})
}

// setDefaults fills in the end, the clusters and the watched member if they were left out.
func (s *Schedule) setDefaults() {
	if s.Trial != "" {
		s.setTrialDefaults()
		return
	}
	if s.needsUntil() {
		s.Until = min(s.End()+defaultHold, maxDuration)
	}
	if len(s.Clusters) == 0 {
		s.Clusters = []harness.Spec{{Name: "alpha", Members: 3}, {Name: "beta", Members: 3}}
		for i := range s.Clusters {
			for _, step := range s.Steps {
				if inject, ok := step.Action.(Inject); ok {
					s.Clusters[i] = inject.Fault.Suit(s.Clusters[i])
				}
			}
		}
	}
	if len(s.Watch) == 0 {
		s.Watch = s.defaultWatch()
	}
}

// defaultWatch returns the member that the first fault hits, or else the first cluster's leader.
func (s *Schedule) defaultWatch() []harness.Ref {
	on := harness.Ref{Cluster: s.Clusters[0].Name, Member: harness.RoleLeader}
	for _, step := range s.Steps {
		if inject, ok := step.Action.(Inject); ok {
			if m, one := inject.Fault.Member(); one && m.Member != harness.RoleWatched && s.hasMember(m) {
				on = m
			}
			break
		}
	}
	return []harness.Ref{on}
}

// hasMember reports whether a member can exist when the manager starts: a single-member cluster has no follower.
func (s *Schedule) hasMember(m harness.Ref) bool {
	i := slices.IndexFunc(s.Clusters, func(c harness.Spec) bool { return c.Name == m.Cluster })
	return i >= 0 && (m.Member == harness.RoleLeader || m.Member == harness.RoleFollower && s.Clusters[i].Members > 1 ||
		slices.Contains(s.Clusters[i].Names(), m.Member))
}
