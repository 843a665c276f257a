package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// A replay has its own elections, so a member's name may stand for another role there. A saved schedule therefore refers to the leader and
// to the watched member by their roles. Any other member needs its name, and such a schedule first gives the members the roles that they
// had in the session. Without that, Kill(alpha/leader) and Kill(alpha/m3) could hit the same member.

// injectedFault is a fault that was injected through the API. from and to count from the start of the run, and to is negative while the
// fault is active.
type injectedFault struct {
	ActiveFault
	scheduled fault.Fault // with a role if its member has one, see withRole
	injection *harness.Injection
	from, to  time.Duration
}

// namedMembers returns the fault's members that are neither the leader nor the watched member by role. The role follower counts as a name,
// because it does not say whether the member was watched.
func (d *injectedFault) namedMembers() []harness.Ref {
	members := slices.Concat(d.scheduled.Groups())
	if on, ok := d.scheduled.Member(); ok {
		members = append(members, on)
	}
	return slices.DeleteFunc(members, func(m harness.Ref) bool { return m.Member == harness.RoleLeader || m.Member == harness.RoleWatched })
}

// overlaps reports whether two faults were active at the same time.
func (d *injectedFault) overlaps(other *injectedFault) bool {
	return (d.to < 0 || other.from <= d.to) && (other.to < 0 || d.from <= other.to)
}

func (d *injectedFault) endedBefore(at time.Duration) bool { return d.to >= 0 && d.to < at }

// withRole returns the fault with its member named by role, if it is the leader or the member that the manager watches. A member with both
// roles is named as the leader only in the session's first fault. After a fault, the two roles may belong to different members in a replay,
// and the watched member matters more to the manager.
func withRole(w *harness.World, f fault.Fault, isFirst bool) fault.Fault {
	on, _ := f.Member()
	m, err := w.Resolve(on)
	if err != nil {
		return f
	}
	as, watched := m.Ref(), m.Cluster().AttachedMembers()
	isWatched := len(watched) > 0 && watched[0] == m
	switch {
	case isWatched && (!isFirst || !m.Leads() || on.Member == harness.RoleWatched):
		as.Member = harness.RoleWatched
	case m.Leads():
		as.Member = harness.RoleLeader
	}
	if same, err := fault.Parse(strings.Replace(f.String(), "("+on.String(), "("+as.String(), 1)); err == nil {
		return same
	}
	return f
}

// watchedMembers returns the role and the name of the manager's member in each cluster where it is attached to exactly one.
func watchedMembers(w *harness.World) (roles, names []harness.Ref) {
	for _, c := range w.Clusters() {
		if on := c.AttachedMembers(); len(on) == 1 {
			as := harness.Ref{Cluster: c.Name(), Member: harness.RoleFollower}
			if on[0].Leads() {
				as.Member = harness.RoleLeader
			}
			roles = append(roles, as)
			names = append(names, on[0].Ref())
		}
	}
	return roles, names
}

// savedFault returns a fault as the schedule has it. In the first group of overlapping faults, a fault uses a name instead of a role if it
// overlaps a fault that needs a name, because after an election, the role and the name could be the same member in a replay. Later faults
// keep their roles, because fixRoles gives the names their roles only at the start. A manager's watched member always keeps its role,
// because any earlier fault may move the manager to another member in a replay. The caller holds s.mu.
func (s *session) savedFault(d *injectedFault, firstGroup []*injectedFault) fault.Fault {
	on, _ := d.scheduled.Member()
	followsManager := on.Member == harness.RoleWatched && len(s.watchNames) > 0
	if followsManager || !slices.Contains(firstGroup, d) {
		return d.scheduled
	}
	needsNames := func(other *injectedFault) bool { return d.overlaps(other) && len(other.namedMembers()) > 0 }
	if named, err := fault.Parse(d.Text); err == nil && slices.ContainsFunc(firstGroup, needsNames) {
		return named
	}
	return d.scheduled
}

// fixRoles makes a schedule that names members begin with the session's roles: the same members are watched, and each cluster with named
// members gets the leader that it had at the time at. The caller holds s.mu.
func (s *session) fixRoles(out *schedule.Schedule, named []harness.Ref, r *record.Record, at time.Duration) {
	out.Watch = s.watchNames
	// Without a watched member, a replay starts the manager on the member of its first step. MoveLeader must not change that choice.
	first, _ := fault.Parse(s.injected[0].Text)
	if on, ok := first.Member(); ok && len(out.Watch) == 0 {
		out.Watch = []harness.Ref{on}
	}
	for _, c := range s.options.Clusters {
		leader := harness.Ref{Cluster: c.Name, Member: r.LeaderAt(c.Name, at)}
		isNamed := slices.ContainsFunc(named, func(m harness.Ref) bool { return m.Cluster == c.Name })
		if isNamed && c.Members > 1 && leader.Member != "" {
			out.About = append(out.About, fmt.Sprintf("%s led in the lab. If it already leads, its MoveLeader is left out.", leader))
			out.Steps = slices.Insert(out.Steps, 0, schedule.Step{Action: schedule.Inject{Fault: fault.MoveLeader(leader)}})
		}
	}
}

// schedule returns the steps so far as a replayable schedule. Times count from when the manager joined, or from the session's start if none
// has. r supplies the run's settings.
func (s *session) schedule(r *harness.Result) schedule.Schedule {
	s.mu.Lock()
	defer s.mu.Unlock()
	start := max(s.joinedAt, 0)
	out := schedule.Schedule{Clusters: s.options.Clusters, Watch: s.watch, Until: max(0, s.endedAt-start).Round(time.Millisecond)}
	out.About = append(out.About, "Steps taken by hand in a lab.")
	out.Within = s.candidate.Within
	// Unless the manager runs in this process, save a workload only if the user chose one. The lab's default may not suit the manager that
	// replays the schedule.
	out.Run.Workload = s.options.Workload
	if s.options.Candidate.New != nil {
		out.Run.Workload = r.Workload
	}
	if failed := r.FailedChecks(); len(failed) > 0 {
		out.About = append(out.About, fmt.Sprintf("The manager %s failed: %s.", r.Manager, strings.Join(failed, ", ")))
	}
	var named []harness.Ref
	var firstGroup []*injectedFault
	for _, one := range s.injected {
		isFirst := len(firstGroup) == 0 && !one.endedBefore(start)
		if isFirst || slices.ContainsFunc(firstGroup, one.overlaps) {
			firstGroup = append(firstGroup, one)
		}
	}
	for _, one := range s.injected {
		if one.endedBefore(start) {
			out.About = append(out.About, fmt.Sprintf("Before the manager joined: %s.", one.scheduled))
			continue
		}
		from, to := max(0, one.from-start).Round(time.Millisecond), (one.to - start).Round(time.Millisecond)
		saved := s.savedFault(one, firstGroup)
		named = append(named, one.namedMembers()...)
		step := schedule.Step{At: from, Action: schedule.Inject{Fault: saved}}
		if to > from && !saved.Once() {
			step.For = to - from
		}
		if one.Text != saved.String() {
			out.About = append(out.About, fmt.Sprintf("At %v it was %s.", from, one.Text))
		}
		out.Steps = append(out.Steps, step)
	}
	if len(named) > 0 {
		s.fixRoles(&out, named, r.Record, max(start, s.injected[0].from))
	}
	return out
}
