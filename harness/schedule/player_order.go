package schedule

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// dependsOn reports whether t must wait for an earlier task that is still running. Healing a fault that only blocks or delays something
// waits for nothing but that fault's injection, because any other task may be blocked by the fault.
//
// A fault waits for a rebuild of its cluster, such as a restore, because it would make the outcome unpredictable. A restart waits for
// another restart that may concern the same member. A reload waits for a program that is starting. No step begins while the second manager
// starts.
func (t *task) dependsOn(earlier *task) bool {
	switch {
	case t.Step == earlier.Step:
		return true
	case t.isOnProgram() && t.Undo:
		return false
	case earlier.startsRival():
		return !t.Undo
	case t.isReload():
		return earlier.isReload() || earlier.isOnProgram() || earlier.is(faultkind.Rebuilds) || earlier.isOnCredentials()
	case t.isOnProgram():
		return earlier.isReload()
	case earlier.isReload() || !t.sharesCluster(earlier):
		return false
	case !t.Undo && (t.is(faultkind.Rebuilds) || earlier.is(faultkind.Rebuilds)):
		return true
	case t.isOnCredentials():
		return earlier.isOnCredentials()
	}
	const stops = faultkind.Rebuilds | faultkind.Restarts
	return t.is(stops) && earlier.is(stops) && !t.isOnOtherMember(earlier)
}

// kind returns the kind of the task's fault; the zero kind if it is another action.
func (t *task) kind() faultkind.Kind {
	if inject, ok := t.action.(Inject); ok {
		return faultkind.Of(inject.Fault.Name())
	}
	return faultkind.Kind{}
}

func (t *task) is(trait faultkind.Trait) bool { return t.kind().Is(trait) }

func (t *task) isOnCredentials() bool { return t.kind().Is(faultkind.Auth | faultkind.TLS) }

// isOnProgram reports whether the task is about a fault on a program's own process, or on its API server.
func (t *task) isOnProgram() bool { return t.kind().Name != "" && len(t.action.Clusters()) == 0 }

func (t *task) startsRival() bool { return t.action == Action(Rival{}) && !t.Undo }

// isReload reports whether the task changes which clusters a manager has: it reloads the manager, or closes it.
func (t *task) isReload() bool {
	switch t.action.(type) {
	case Apply:
		return !t.Undo
	case Close:
		return true
	case Rival:
		return t.Undo
	}
	return false
}

func (t *task) sharesCluster(other *task) bool {
	return slices.ContainsFunc(t.action.Clusters(), func(name string) bool { return slices.Contains(other.action.Clusters(), name) })
}

// isOnOtherMember reports whether two tasks restart one member each, and name different ones. A role may stand for any member.
func (t *task) isOnOtherMember(other *task) bool {
	one, two := t.memberName(), other.memberName()
	return one != "" && two != "" && one != two
}

func (t *task) memberName() string {
	inject, _ := t.action.(Inject)
	m, ok := inject.Fault.Member()
	isRole := slices.Contains([]string{harness.RoleLeader, harness.RoleFollower, harness.RoleWatched}, m.Member)
	if !ok || !t.is(faultkind.Restarts) || isRole {
		return ""
	}
	return m.Member
}
